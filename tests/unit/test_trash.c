/* test_trash.c -- dead files on their way out. */

#include "test.h"

#include <errno.h>
#include <unistd.h>

#include "base/thread.h"
#include "kv/kv.h"
#include "kv/trash.h"
#include "kv_place.h"

static bool is_out_of_threads;

typeof(thread_try_start) __real_thread_try_start, __wrap_thread_try_start;

int __wrap_thread_try_start(pthread_t *thread, const char *name, void *(*run)(void *),
                            void *context)
{
    return is_out_of_threads ? EAGAIN : __real_thread_try_start(thread, name, run, context);
}

static void without_a_thread_the_trash_is_emptied_at_once(void **state)
{
    (void)state;
    struct place place;
    place_open(&place, PLACE_REAL, 1);
    struct trash *trash = trash_new(place.disk, place_path(&place, "trash"));
    MUST(disk_replace(place.disk, place_path(&place, "held"), BYTES("rows"), error));
    for (int round = 0; round < 2; round++) {
        is_out_of_threads = round == 0;
        trash_put(trash, place.dir, "held");
        trash_empty(trash);
        assert_int_equal(access(place_path(&place, "trash/held"), F_OK) != 0, is_out_of_threads);
        assert_int_equal(access(place_path(&place, "held"), F_OK), 0);
    }
    trash_free(trash);
    place_close(&place);
}

static void the_trash_removes_a_file_once_it_has_no_other_name(void **state)
{
    (void)state;
    struct place place;
    place_open(&place, PLACE_REAL, 1);
    struct trash *trash = trash_new(place.disk, place_path(&place, "trash"));
    for (int round = 0; round < 2; round++) {
        MUST(disk_replace(place.disk, place_path(&place, "1 held"), BYTES("rows"), error));
        MUST(disk_replace(place.disk, place_path(&place, "2 dead"), BYTES("rows"), error));
        trash_put(trash, place.dir, "1 held");
        trash_put(trash, place.dir, "2 dead");
        trash_put(trash, place.dir, "3 gone already");
        assert_int_equal(unlink(place_path(&place, "2 dead")), 0);
        trash_empty(trash);
        await_names(&place, "trash", BYTES("1 held\0"));
        assert_int_equal(unlink(place_path(&place, "1 held")), 0);
        await_names(&place, "trash", BYTES_NONE);
    }
    MUST(disk_replace(place.disk, place_path(&place, "held"), BYTES("rows"), error));
    trash_put(trash, place.dir, "held");
    trash_empty(trash);
    trash_free(trash); /* does not wait for it */
    await_names(&place, "trash", BYTES("held\0"));
    place_close(&place);
}

static void what_an_earlier_life_left_in_the_trash_goes_at_the_start(void **state)
{
    (void)state;
    struct place place;
    struct kv *kv;
    place_open(&place, PLACE_REAL, 1);
    struct kv_options options = {.path = place_path(&place, "db"), .create_if_missing = true};
    MUST(kv_open(place.disk, &options, &kv, error));
    kv_close(kv);
    MUST(disk_make_dir(place.disk, place_path(&place, "db/ingest/trash"), error));
    MUST(disk_replace(place.disk, place_path(&place, "db/ingest/trash/9.sst"), BYTES("x"), error));
    options.path = place_path(&place, "db");
    MUST(kv_open(place.disk, &options, &kv, error));
    assert_int_not_equal(access(place_path(&place, "db/ingest/trash/9.sst"), F_OK), 0);
    kv_close(kv);
    place_close(&place);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_trash_removes_a_file_once_it_has_no_other_name),
        cmocka_unit_test(without_a_thread_the_trash_is_emptied_at_once),
        cmocka_unit_test(what_an_earlier_life_left_in_the_trash_goes_at_the_start),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
