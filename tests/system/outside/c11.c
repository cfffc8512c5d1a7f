/* SPDX-License-Identifier: MIT */
/* Fails to compile if linking our libraries raises the standard of a project that has chosen C11. */
#ifdef EXPECTED_STDC_VERSION
_Static_assert(__STDC_VERSION__ == EXPECTED_STDC_VERSION, "a library has changed the project's C standard");
#endif
