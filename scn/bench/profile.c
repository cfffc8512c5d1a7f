/* SPDX-License-Identifier: MIT */
/* A profile names an object (ob=) and a function (fn=), and then has a line "ADDRESS LINE EXECUTIONS
 * SYSTEM_CALLS ..." for each of its instructions, without trailing zeros. An instruction can have several
 * lines in a row. A call is a callee (cfn=), a count (calls=) and such a line, which then includes the cost
 * of the callee. */
#include "scn/bench/profile.h"

#include "scn/bench/prices.h"

struct priced_function {
    const char *name;
    int instructions;
    int system_calls;
};

/* valgrind has neither a vDSO nor rseq, so these functions make a system call instead. Leading underscores
 * are omitted. */
static const struct priced_function vdso_functions[] = {
    {"clock_gettime", PRICE_CLOCK_READ, 0},
    {"clock_gettime64", PRICE_CLOCK_READ, 0},
    {"gettimeofday", PRICE_CLOCK_READ, 0},
    {"gettimeofday_syscall", PRICE_CLOCK_READ, 0},
    {"time", PRICE_TIME_CALL, 0},
    {"time_syscall", PRICE_TIME_CALL, 0},
    {"runtime.nanotime1.abi0", PRICE_CLOCK_READ, 0},
    {"runtime.walltime.abi0", PRICE_CLOCK_READ, 0},
    {"time.now", PRICE_CLOCK_READ, 0},
    {"sched_getcpu", PRICE_GETCPU, 0},
    {0},
};

/* See mockd/host/net/meter.h. */
static const struct priced_function charge_functions[] = {
    {"mockd_internal_charge_system_call", PRICE_SYSTEM_CALL, 1},
    {"mockd_internal_charge_clock_read", PRICE_CLOCK_READ, 0},
    {"mockd_internal_charge_time_call", PRICE_TIME_CALL, 0},
    {0},
};

struct parser {
    struct profile_cost *cost;
    bool has_pauses;
    bool is_in_libmockd;
    const struct priced_function *vdso; /* the current function if it is in vdso_functions, otherwise NULL */
    struct bytes callee;
    bool is_call_cost_next;
    struct bytes address; /* of the latest instruction */
    int64_t executions;   /* of that instruction */
};

/* Removes the leading underscores, the symbol's version, and callgrind's suffix for recursion. */
static struct bytes get_plain_name(struct bytes name)
{
    while (bytes_has_prefix(name, "_"))
        name = bytes_skip_prefix(name, 1);
    name = bytes_next_token(&name, '@');
    return bytes_next_token(&name, '\'');
}

static const struct priced_function *find_function(const struct priced_function *table, struct bytes name)
{
    for (size_t i = 0; table[i].name != NULL; i++) {
        if (bytes_equal_text(name, table[i].name))
            return &table[i];
    }
    return NULL;
}

static struct bytes get_file_name(struct bytes path)
{
    struct bytes name = path;

    while (path.size > 0)
        name = bytes_next_token(&path, '/');
    return name;
}

static bool is_libmockd(struct bytes path)
{
    struct bytes name = get_file_name(path);

    return bytes_has_prefix(name, "libmockd.so") || bytes_has_prefix(name, "libmockd-clock.so");
}

/* Removes the first word from `line`, and returns its value, or 0 if it is not a number. */
static int64_t take_number(struct bytes *line)
{
    int64_t number;

    return bytes_to_integer(bytes_next_token(line, ' '), &number) ? number : 0;
}

static void add_charge(struct profile_cost *cost, const struct priced_function *function, int64_t calls)
{
    cost->instructions += calls * function->instructions;
    cost->system_calls += calls * function->system_calls;
}

/* Corrects the totals for the instruction or call that `line` describes. */
static void parse_cost(struct parser *parser, struct bytes line)
{
    struct profile_cost *cost = parser->cost;
    struct bytes address = bytes_next_token(&line, ' ');

    bytes_next_token(&line, ' '); /* the source line */

    int64_t executions = take_number(&line);
    int64_t system_calls = take_number(&line);

    if (parser->is_call_cost_next) {
        parser->is_call_cost_next = false;

        /* libmockd needs a thread-local variable to find out whether to pause. */
        if (parser->is_in_libmockd && bytes_has_prefix(parser->callee, "tls_get_addr"))
            cost->instructions -= executions;
        return;
    }

    if (!bytes_equal(address, parser->address))
        parser->executions = 0;
    parser->address = address;
    parser->executions += executions;

    if (parser->is_in_libmockd) {
        cost->instructions -= executions;
        cost->system_calls -= system_calls;
        return;
    }

    /* callgrind counts system calls even during a pause, but not the executions of their instruction. */
    if (parser->has_pauses && system_calls > parser->executions) {
        cost->system_calls -= system_calls - parser->executions;
        system_calls = parser->executions;
    }

    if (parser->vdso != NULL) {
        cost->instructions -= executions;
        cost->system_calls -= system_calls;
        add_charge(cost, parser->vdso, system_calls);
    }
}

static void parse_calls(struct parser *parser, struct bytes value)
{
    const struct priced_function *charge = find_function(charge_functions, parser->callee);

    if (charge != NULL)
        add_charge(parser->cost, charge, take_number(&value));
    parser->is_call_cost_next = true;
}

static void parse_assignment(struct parser *parser, struct bytes line)
{
    struct bytes key = bytes_next_token(&line, '=');

    if (bytes_equal_text(key, "ob")) {
        parser->is_in_libmockd = is_libmockd(line);
        if (parser->is_in_libmockd)
            parser->cost->has_libmockd = true;
    } else if (bytes_equal_text(key, "fn")) {
        parser->vdso = find_function(vdso_functions, get_plain_name(line));
    } else if (bytes_equal_text(key, "cfn")) {
        parser->callee = get_plain_name(line);
    } else if (bytes_equal_text(key, "calls")) {
        parse_calls(parser, line);
    }
}

bool profile_parse(struct bytes profile, bool has_pauses, struct profile_cost *cost)
{
    static const char totals_key[] = "totals: ";
    struct parser parser = {.cost = cost, .has_pauses = has_pauses};

    *cost = (struct profile_cost){0};
    while (profile.size > 0) {
        struct bytes line = bytes_next_token(&profile, '\n');

        if (bytes_has_prefix(line, "0x")) {
            parse_cost(&parser, line);
        } else if (bytes_has_prefix(line, totals_key)) {
            int64_t instructions;

            line = bytes_skip_prefix(line, strlen(totals_key));
            if (!bytes_to_integer(bytes_next_token(&line, ' '), &instructions))
                return false;
            cost->instructions += instructions;
            cost->system_calls += take_number(&line);
            return true;
        } else {
            parse_assignment(&parser, line);
        }
    }
    return false;
}

bool profile_is_of_mockd(struct bytes profile, const char *mockd_path)
{
    static const char command_key[] = "cmd: ";
    struct bytes line = {0};

    while (profile.size > 0 && !bytes_has_prefix(line, command_key))
        line = bytes_next_token(&profile, '\n');
    if (!bytes_has_prefix(line, command_key))
        return false;

    struct bytes command = bytes_trim(bytes_skip_prefix(line, strlen(command_key)));

    /* callgrind does not quote the words, so a path with spaces can be recognized only by its whole text. */
    if (mockd_path != NULL && bytes_has_prefix(command, mockd_path) &&
        bytes_has_prefix(bytes_skip_prefix(command, strlen(mockd_path)), " "))
        return true;
    return bytes_equal_text(get_file_name(bytes_next_token(&command, ' ')), "mockd");
}
