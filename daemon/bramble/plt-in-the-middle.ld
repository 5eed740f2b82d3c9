/* A call reaches 128 MB, and a debug build has more code. GNU ld bridges longer calls, except a static program's calls of functions such as
 * memcpy, which go through the PLT. With Bramble's crates before the PLT and all other code after it, every function is within reach. */
SECTIONS { .text.bramble : { *libbramble_*.rlib:*(.text .text.*) } } INSERT BEFORE .init;
