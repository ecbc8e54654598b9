/* test_effects.c -- patches wait with the effects of a request, and are no part of what it pays. */

#include "test.h"

#include <stdlib.h>

#include "machine/effects.h"

#define CHANGES 6
#define PATCH_BYTES ((size_t)24 << 20)

static void hear(void *context, const struct exec *x, const struct key_change *change)
{
    (void)x;
    buf_printf(context, "%ld ", change->patch == NULL ? -1 : (long)change->patch->size);
}

static void a_node_that_makes_patches_charges_what_others_do(void **state)
{
    (void)state;
    void *memory = xcalloc(1, PATCH_BYTES);
    const struct bytes large = bytes_of(memory, PATCH_BYTES), small = BYTES("abc"),
                       empty = BYTES_NONE;
    const struct bytes *const patches[CHANGES] = {&small, NULL, &large, &empty, &large, &large};
    struct effects with = {0}, without = {0};
    for (size_t i = 0; i < CHANGES; i++) {
        struct key_change change = {.key = BYTES("key")};
        effects_note_changed(&without, NULL, &change);
        change.patch = patches[i];
        effects_note_changed(&with, NULL, &change);
        assert_int_equal(with.log.size, without.log.size);
    }
    struct buf heard = {0};
    const struct exec_host host = {.changed = hear};
    effects_tell(&with, &(struct exec){.host = &host, .host_context = &heard});
    buf_append_u8(&heard, 0);
    assert_string_equal((char *)buf_data(&heard), "3 -1 25165824 0 25165824 -1 "); /* the bound */
    buf_clear(&heard);
    effects_clear(&with);
    effects_clear(&without);
    free(memory);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_node_that_makes_patches_charges_what_others_do),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
