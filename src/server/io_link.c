/* io_link.c -- the data loop's end of a link: a stream whose socket an I/O thread has. */

#include "server/io_threads_internal.h"

#define UNEVEN_PART 8   /* of its share of turns: so much more a thread may have, */
#define UNEVEN_TURNS 64 /* and so many */

static void order(struct io_link *l, unsigned what)
{
    CHECK(io_thread_self == NULL);
    CHECK(!l->is_leaving); /* its thread may have let it go already */
    if (l->orders == 0)
        note(&l->thread->giving, l, 0);
    l->orders |= what;
}

void io_threads_give(struct io_threads *io)
{
    if (io == NULL)
        return;
    for (size_t i = 0; i < io->started; i++) {
        struct io_thread *t = io->threads[i];
        if (t->giving.count == 0)
            continue;
        for (size_t j = 0; j < t->giving.count; j++) {
            struct io_link *l = t->giving.of[j].link;
            t->giving.of[j].what = l->orders;
            if (l->orders & ORDER_WRITE)
                atomic_store_explicit(&l->output, l->awaits_room ? BUFFER_AWAITED : BUFFER_AWAY,
                                      memory_order_relaxed);
            l->orders = 0;
            l->awaits_room = false;
        }
        channel_put(&t->orders, &t->giving);
        if (atomic_load(&t->sleeps) && atomic_exchange(&t->sleeps, false))
            io_thread_wake(t);
    }
}

static ssize_t link_read(struct stream *s, void *to, size_t size)
{
    struct io_link *l = s->link;
    if (!l->has_input)
        return STREAM_AGAIN;
    const size_t got = MIN(size, l->in.size);
    if (got == 0) { /* the input stays here: nothing more comes */
        s->has_more = false;
        return l->end;
    }
    memcpy(to, buf_data(&l->in), got);
    buf_consume(&l->in, got);
    s->has_more = l->in.size > 0 || l->end != STREAM_AGAIN;
    if (s->has_more || l->is_leaving)
        return (ssize_t)got;
    if (l->in.capacity > BUFFER_KEPT)
        buf_clear(&l->in);
    l->wanted = size - got;
    l->has_input = false;
    if (atomic_exchange(&l->input, BUFFER_AWAY) == BUFFER_AWAITED)
        order(l, ORDER_READ);
    return (ssize_t)got;
}

static bool has_output(const struct io_link *l)
{
    return atomic_load_explicit(&l->output, memory_order_acquire) == BUFFER_HERE;
}

static ssize_t link_write(struct stream *s, const void *from, size_t size)
{
    struct io_link *l = s->link;
    if (l->has_failed)
        return STREAM_BROKEN;
    if (l->is_leaving || !has_output(l))
        return STREAM_AGAIN;
    const size_t width = link_width((l->out.size + size) / 2);
    if (l->out.size >= width)
        return STREAM_AGAIN;
    const size_t taken = MIN(size, width - l->out.size);
    buf_append(&l->out, from, taken);
    l->thread->figures.writes += (l->orders & ORDER_WRITE) == 0;
    order(l, ORDER_WRITE);
    return (ssize_t)taken;
}

static void link_close(struct stream *s)
{
    struct io_link *l = s->link;
    l->stream = NULL;
    l->owner = NULL;
    l->is_unfinished = io_link_is_writing(l);
    l->thread->all->unfinished += l->is_unfinished;
    if (!l->is_leaving)
        order(l, ORDER_CLOSE);
    s->fd = -1;
    s->link = NULL;
}

static struct io_thread *least_busy(const struct io_threads *io)
{
    struct io_thread *t = io->threads[0];
    for (size_t i = 1; i < io->active; i++)
        if (io->threads[i]->turns < t->turns)
            t = io->threads[i];
    return t;
}

static void count_turn(struct io_threads *io, struct io_work *work)
{
    work->turns = (work->turns >> MIN(io->looks - work->looks, 63)) + 1;
    work->looks = io->looks;
    io->turns++;
}

void io_link_open(struct io_threads *io, struct stream *stream, void *owner, struct io_work *work)
{
    static const struct stream_ops ops = {link_read, link_write, link_close};
    struct io_thread *t = least_busy(io);
    count_turn(io, work);
    t->turns += work->turns;
    struct io_link *l = xcalloc(1, sizeof(*l));
    l->thread = t;
    l->stream = stream;
    l->owner = owner;
    l->socket = *stream;
    l->end = STREAM_AGAIN;
    atomic_init(&l->input, BUFFER_AWAY);
    stream->ops = &ops;
    stream->link = l;
    stream->has_more = false;
    t->figures.clients++;
    order(l, ORDER_OPEN);
}

void io_link_return(struct io_link *l)
{
    if (l->is_leaving)
        return;
    order(l, ORDER_RETURN);
    l->is_leaving = true;
}

/* The number of connections says little: most of a pool's are idle. One leaves only for a thread
 * that has less to do than its own has without it, so a lone busy one stays. */
bool io_link_may_stay(struct io_link *l, struct io_work *work)
{
    struct io_thread *t = l->thread;
    struct io_threads *io = t->all;
    if (l->is_leaving)
        return true;
    count_turn(io, work);
    t->turns++;
    const uint64_t without = t->turns - MIN(t->turns, work->turns);
    if (t->number <= io->active) {
        const uint64_t share = io->turns / io->active, margin = share / UNEVEN_PART + UNEVEN_TURNS;
        if (t->turns <= share + margin || without <= least_busy(io)->turns + margin)
            return true;
    }
    t->turns = without;
    return false;
}

bool io_link_await(struct io_link *l)
{
    if (l->is_leaving)
        return true;
    if (l->orders & ORDER_WRITE) {
        l->awaits_room = true;
        return true;
    }
    unsigned away = BUFFER_AWAY;
    return atomic_compare_exchange_strong(&l->output, &away, BUFFER_AWAITED) ||
           away == BUFFER_AWAITED;
}

bool io_link_has_input(const struct io_link *l)
{
    return atomic_load(&l->input) != BUFFER_AWAY;
}

bool io_link_is_writing(const struct io_link *l)
{
    return (l->orders & ORDER_WRITE) != 0 || !has_output(l);
}

void io_link_delay_stop(struct io_link *l)
{
    l->thread->all->delaying += !l->delays_stop;
    l->delays_stop = true;
}

bool io_threads_delay_stop(const struct io_threads *io)
{
    return io->delaying > 0;
}

bool io_link_has_hung_up(const struct io_link *l)
{
    return l->has_hung_up;
}

bool io_link_has_failed(const struct io_link *l)
{
    return l->has_failed || (l->has_input && l->end == STREAM_BROKEN);
}

static void free_link(struct io_link *l)
{
    CHECK(l->orders == 0);
    l->thread->figures.clients--;
    l->thread->all->unfinished -= l->is_unfinished;
    l->thread->all->delaying -= l->delays_stop;
    buf_clear(&l->in);
    buf_clear(&l->out);
    free(l);
}

static void take_back(struct io_threads *io, struct io_link *l)
{
    struct stream *stream = l->stream;
    if (stream == NULL && l->out.size > 0 && !atomic_load(&l->thread->ends)) {
        l->is_leaving = false; /* closed on its way: it lingers as any other */
        order(l, ORDER_OPEN | ORDER_CLOSE);
        return;
    }
    if (stream == NULL) {
        if (l->out.size > 0) /* what goes at once */
            (void)stream_write(&l->socket, buf_data(&l->out), l->out.size);
        stream_close(&l->socket);
    } else {
        const struct io_rest rest = {buf_bytes(&l->in), buf_bytes(&l->out)};
        *stream = l->socket;
        io->tell(l->owner, IO_RETURNED, &rest);
    }
    free_link(l);
}

static void hear(struct io_threads *io, struct io_link *l, unsigned news)
{
    if (news & NEWS_CLOSED) {
        free_link(l);
        return;
    }
    if (news & IO_RETURNED) {
        if (l->owner != NULL && l->owner == io->spared)
            io->kept = l;
        else
            take_back(io, l);
        return;
    }
    if (news & IO_INPUT) {
        l->has_input = true;
        l->thread->figures.reads++;
    }
    l->has_hung_up = l->has_hung_up || (news & IO_HUNG_UP) != 0;
    if (news & NEWS_FAILED) {
        l->has_failed = true;
        news |= IO_ROOM; /* writing tells */
    }
    if (l->stream == NULL)
        return;
    l->stream->has_more = l->stream->has_more || (news & IO_INPUT) != 0;
    io->tell(l->owner, news & (IO_INPUT | IO_ROOM | IO_HUNG_UP), NULL);
}

void io_threads_spare(struct io_threads *io, const void *owner)
{
    if (io != NULL)
        io->spared = owner;
}

void io_threads_take(struct io_threads *io)
{
    if (io == NULL)
        return;
    struct io_link *const kept = io->kept;
    io->kept = NULL;
    if (kept != NULL)
        hear(io, kept, IO_RETURNED);
    for (size_t i = 0; i < io->started; i++) {
        channel_take(&io->threads[i]->news, &io->taken);
        for (size_t j = 0; j < io->taken.count; j++)
            hear(io, io->taken.of[j].link, io->taken.of[j].what);
        io->taken.count = 0;
    }
}

size_t io_link_thread(const struct io_link *l)
{
    return l->thread->number;
}
