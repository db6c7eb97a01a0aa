/* Runs the steps of servers' TLS handshakes on worker threads. Private to uv_net.c.
 *
 * A step feeds one read's bytes to a session. Only a few steps are submitted at a time, so a crowd of clients cannot
 * starve other jobs. The other steps wait here, and handshakes that have begun go first. */
#ifndef COMMON_UV_UV_HANDSHAKES_H
#define COMMON_UV_UV_HANDSHAKES_H

#include "common/base.h"
#include "common/crypto/tls.h"
#include "common/env/clock.h"
#include "common/env/workers.h"

/* So many begin in an event-loop iteration. An idle loop iterates so fast that this limits nothing. A busy one keeps
 * most of its time for the clients that it has. With one, a crowd takes half again as long to connect. */
#define HANDSHAKES_PER_ITERATION 2

/* With one, a thread would idle until the loop has been scheduled, which takes long on a busy machine. */
#define HANDSHAKE_STEPS_PER_THREAD 4

/* Threads have a lower priority than the loop, and other jobs. If they delay a step this long, clients would soon time
 * out, so the loop runs the steps for a while. */
#define HANDSHAKE_STARVED_MS 100
#define HANDSHAKE_ON_LOOP_MS 2000

/* A client that has waited this long shows a crowd, as after the loss of a master. The oldest clients are then about to
 * give up, so the newest go first. */
#define HANDSHAKE_CROWDED_MS 500

struct handshakes {
    const struct workers *workers;
    struct loop *loop;
    struct list begun, fresh; /* waiting steps */
    size_t submitted;
    struct deferred admission;
    struct clock *clock;
    uint64_t on_loop_until_ms;
};

struct handshake_step {
    struct tls_session *session; /* nothing else may use it until `done` */
    bool has_begun;              /* the previous step has responded to the client */
    /* Asked on the loop when its turn comes. True: the step ends with ERR_EOF, without work. May be NULL. */
    bool (*client_left)(const struct handshake_step *step);
    void (*done)(struct handshake_step *step); /* on the loop; the step is freed after it */
    void *data;                                /* for the caller's use */

    int status; /* this and the next four are the results of tls_session_receive */
    struct err why;
    struct buf plain, wire;
    bool open;

    struct handshakes *all; /* private from here on */
    uint64_t threaded_ms;   /* when it was given to the threads; UINT64_MAX: it runs on the loop */
    uint64_t queued_ms;
    struct buf received;
    struct list link;
    struct work work;
};

void handshakes_init(struct handshakes *all, const struct workers *workers, struct loop *loop, struct clock *clock);
/* Copies the first five fields of `like`, and `received`. */
struct handshake_step *handshake_step_start(struct handshakes *all, const struct handshake_step *like,
                                            struct slice received);
/* Instead of `done`: takes the session, and frees it as soon as no thread uses it. */
void handshake_step_abandon(struct handshake_step *step);

#endif
