/* gcov needs its own versions of these functions. gcc substitutes them, but not with a flag such as -std=c11
 * or -fno-builtin. */
#pragma GCC system_header
#ifndef __ASSEMBLER__
#pragma redefine_extname fork __gcov_fork
#pragma redefine_extname execl __gcov_execl
#pragma redefine_extname execle __gcov_execle
#pragma redefine_extname execlp __gcov_execlp
#pragma redefine_extname execv __gcov_execv
#pragma redefine_extname execve __gcov_execve
#pragma redefine_extname execvp __gcov_execvp
#endif
