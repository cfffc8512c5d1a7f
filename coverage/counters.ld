/* Gathers an object's counters between the page-aligned markers in map_counters.c. At address 0, the value of each
 * symbol is its offset in the file of counters. */
SECTIONS
{
    .bss.mockd_counters 0 : { *(.*bss.mockd_counters_start) *(.*bss.__gcov0.*) *(.*bss.mockd_counters_end) }
}
