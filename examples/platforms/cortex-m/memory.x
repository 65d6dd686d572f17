/* A part of the board's memory. The stack comes first, so that an overflow cannot reach the heap. */
MEMORY {
    FLASH : ORIGIN = 0x00000000, LENGTH = 2M
    STACK : ORIGIN = 0x20000000, LENGTH = 128K
    RAM   : ORIGIN = 0x20020000, LENGTH = 128K
}

_stack_start = ORIGIN(STACK) + LENGTH(STACK);
_stack_end = ORIGIN(STACK);
