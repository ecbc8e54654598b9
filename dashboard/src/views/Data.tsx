import { type SubmitEvent, useCallback, useEffect, useRef, useState } from 'react';
import type { Engine } from '../engine';
import { reason } from '../engine';
import { PIECES_MAX, peekCommand, type Table, tableOf, TEXT_MAX } from '../state/browse';
import { sameWord, type Word, withoutTorn } from '../state/bytes';
import { bytes, count, duration } from '../state/format';
import { text, word } from '../state/reply';
import { addScan, type Found, hasMore, isPattern, nextToShow, nothingYet, PAGE, scanCommand, troubleOf } from '../state/search';
import { useEngine } from './hooks';
import { LargestTable } from './Keys';

const TEXT_GROWS = 16; // times, with each "More"
const TEXT_SHOWN_MAX = 1 << 20; // bytes; a page with more is no help

interface Key {
  name: Word;
  type: string;
  ttl: string;
  size: string;
}

export function Data() {
  const engine = useEngine();
  const [db, setDb] = useState(0);
  const [pattern, setPattern] = useState('*');
  const [searched, setSearched] = useState('*');
  const [found, setFound] = useState<Found>(nothingYet);
  const [keys, setKeys] = useState<Key[]>([]);
  const [busy, setBusy] = useState(true);
  const [chosen, setChosen] = useState<Key>();
  const [trouble, setTrouble] = useState('');
  const latest = useRef(0); // an older search that still runs ends

  const search = useCallback(
    async (from: Found, old: Key[], match: string, database: number) => {
      const mine = ++latest.current;
      setBusy(true);
      setTrouble('');
      setSearched(match);
      setKeys(old);
      try {
        let now = from;
        let all = old;
        do {
          const next = all.length < now.keys.length ? now : await look(engine, now, match, database);
          if (latest.current !== mine) return;
          const fresh = await Promise.all(nextToShow(next, all.length).map((name) => describe(engine, name, database)));
          if (latest.current !== mine) return;
          all = [...all, ...fresh];
          now = next;
          setKeys(all);
          setFound(now);
        } while (hasMore(now, all.length) && all.length < old.length + PAGE);
      } catch (error) {
        if (latest.current === mine) setTrouble(reason(error));
      }
      if (latest.current === mine) setBusy(false);
    },
    [engine],
  );
  useEffect(() => {
    void search(nothingYet, [], '*', 0);
    return () => void latest.current++;
  }, [search]);

  const anew = (match: string, database: number) => {
    setChosen(undefined);
    setFound(nothingYet);
    void search(nothingYet, [], match || '*', database);
  };
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    anew(pattern, db);
  };
  const stop = () => {
    latest.current++;
    setBusy(false);
  };

  return (
    <div className="data">
      <section className="card">
        <form onSubmit={submit} className="prompt">
          <label htmlFor="pattern">Keys that match</label>
          <div>
            <input id="pattern" value={pattern} onChange={(event) => setPattern(event.target.value)} spellCheck={false} />
            <label>
              in database{' '}
              <input
                id="database" type="number" min={0} value={db}
                onChange={(event) => {
                  setDb(Number(event.target.value));
                  anew(pattern, Number(event.target.value));
                }}
              />
            </label>
            <button className="primary">Search</button>
          </div>
        </form>
        {trouble && <p role="alert" className="trouble">{trouble}</p>}
        <div className="scroll">
          <table>
            <thead><tr><th>key</th><th>type</th><th>expires</th><th>size</th></tr></thead>
            <tbody>
              {keys.map((key) => (
                <tr key={JSON.stringify(key.name)} className={sameWord(key.name, chosen?.name) ? 'chosen' : ''}>
                  <td><button className="plain" onClick={() => setChosen(key)}>{text(key.name) || <i>(empty)</i>}</button></td>
                  <td>{key.type}</td><td>{key.ttl}</td><td>{key.size}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
        {busy && (
          <p className="empty" role="status">
            Searching{found.looked > 0 && `, ${count(found.looked)} keys looked at`} … <button onClick={stop}>Stop</button>
          </p>
        )}
        {!busy && !trouble && keys.length === 0 && (
          <p className="empty">{found.cursor === '0' ? 'No key matches.' : `None among the first ${count(found.looked)} keys.`}</p>
        )}
        {!busy && hasMore(found, keys.length) && <button onClick={() => void search(found, keys, searched, db)}>More keys</button>}
      </section>
      {chosen && <Value key={JSON.stringify([db, chosen.name])} chosen={chosen} db={db} />}
      <LargestTable key={db} db={db} />
    </div>
  );
}

async function look(engine: Engine, found: Found, match: string, db: number): Promise<Found> {
  if (!isPattern(match)) {
    const { reply } = await engine.command(['EXISTS', match], db);
    const trouble = troubleOf(reply);
    if (trouble) throw new Error(trouble);
    return { keys: reply.value === 1 ? [match] : [], cursor: '0', looked: 1 };
  }
  const { reply } = await engine.command(scanCommand(found, match), db);
  const trouble = troubleOf(reply);
  if (trouble) throw new Error(trouble);
  return addScan(found, match, reply);
}

async function describe(engine: Engine, name: Word, db: number): Promise<Key> {
  const asked: Word[][] = [['TYPE', name], ['PTTL', name], ['MEMORY', 'USAGE', name]];
  const [type, ttl, size] = await Promise.all(asked.map((argv) => engine.command(argv, db)));
  const left = Number(ttl!.reply.value);
  return {
    name,
    type: text(type!.reply),
    ttl: ttl!.reply.type !== 'integer' ? '–' : left === -1 ? 'never' : left < 0 ? 'gone' : `in ${duration(left / 1000)}`,
    size: size!.reply.type === 'integer' ? bytes(Number(size!.reply.value)) : '–',
  };
}

function Value({ chosen, db }: { chosen: Key; db: number }) {
  const engine = useEngine();
  const [table, setTable] = useState<Table>();
  const [length, setLength] = useState(0); // of the whole string
  const [wanted, setWanted] = useState(TEXT_MAX);
  const card = useRef<HTMLElement>(null);
  useEffect(() => void card.current?.scrollIntoView({ block: 'nearest' }), [table]);
  useEffect(() => {
    const argv = peekCommand(chosen.type, chosen.name, wanted);
    if (!argv) return setTable({ columns: ['value'], rows: [[`a ${chosen.type} is not shown here`]] });
    const isString = chosen.type === 'string';
    Promise.all([engine.command(argv, db), isString ? engine.command(['STRLEN', chosen.name], db) : undefined])
      .then(([{ reply }, whole]) => {
        const total = Number(whole?.reply.value ?? 0);
        setLength(total);
        const isCut = isString && total > wanted && reply.type === 'bulk';
        setTable(tableOf(chosen.type, isCut ? { type: 'bulk', value: withoutTorn(word(reply)) } : reply));
      })
      .catch((error: unknown) => setTable({ columns: ['error'], rows: [[reason(error)]] }));
  }, [engine, chosen, db, wanted]);
  return (
    <section className="card value" ref={card}>
      <h2><code>{text(chosen.name)}</code></h2>
      <p className="note">{chosen.type} · {chosen.size} · expires: {chosen.ttl}</p>
      {length > wanted && (
        <p className="note">
          The first {bytes(wanted)} of {bytes(length)}.{' '}
          {wanted < TEXT_SHOWN_MAX && <button onClick={() => setWanted(Math.min(wanted * TEXT_GROWS, TEXT_SHOWN_MAX))}>More</button>}
        </p>
      )}
      {table && (
        <div className="scroll">
          <table>
            <thead><tr>{table.columns.map((column) => <th key={column}>{column}</th>)}</tr></thead>
            <tbody>
              {table.rows.map((row, i) => <tr key={i}>{row.map((cell, j) => <td key={j}><code>{cell}</code></td>)}</tr>)}
            </tbody>
          </table>
        </div>
      )}
      {table && table.rows.length >= PIECES_MAX && <p className="note">The first {count(table.rows.length)} are shown.</p>}
    </section>
  );
}
