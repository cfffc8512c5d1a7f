/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_REAL_PRELOAD_OVERRIDE_H
#define MOCKD_REAL_PRELOAD_OVERRIDE_H

/* Starts the definition of a function that replaces libc's `name` in disque-server. The function has another
 * name in C, because libc's headers rename some functions, and declare others with types of their own. */
#define OVERRIDE(type, name, parameters)                                                                     \
    [[gnu::visibility("default")]] type override_##name parameters __asm__(#name);                           \
    type override_##name parameters

#endif
