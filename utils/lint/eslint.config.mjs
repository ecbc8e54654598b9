// package.json has TypeScript 6.0, not the dashboard's 7: typescript-eslint 8 supports none newer.
import js from '@eslint/js';
import {defineConfig} from 'eslint/config';
import globals from 'globals';
import typescript from 'typescript-eslint';

export default defineConfig(
  js.configs.recommended,
  {files: ['**/*.{js,mjs}'], languageOptions: {globals: {...globals.node, ...globals.browser}}},
  {files: ['**/*.{ts,tsx}'], extends: [typescript.configs.recommended]},
);
