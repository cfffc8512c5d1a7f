/* SPDX-License-Identifier: MIT */
/* A handler that adds a job to the queue "done" for each mail. CMakeLists.txt pastes it into variants of
 * test_hiredis_worker.c, which defines the names that it uses. */

enum { MAX_ADD_ATTEMPTS = 3 };

/* Returns false if every attempt fails. */
static bool add_follow_up(struct client *client, const char *body, size_t size)
{
    for (int attempt = 0; attempt < MAX_ADD_ATTEMPTS; attempt++) {
        /* The default of three replicas would fail in the tests that make a node unavailable. */
        redisReply *id = send_command(client, "ADDJOB done %b 1000 REPLICATE 2", body, size);

        if (id != NULL) {
            freeReplyObject(id);
            return true;
        }
    }
    return false;
}

static bool send_mail_and_follow_up(const char *id, const char *body, size_t size)
{
    if (!send_mail(id, body, size))
        return false;

    struct client client = {.nodes = addresses, .node = addresses};
    bool is_added = add_follow_up(&client, body, size);

    redisFree(client.context);
    return is_added;
}
