/* For a test that includes source files of a program. */
#ifndef TESTS_SUPPORT_UNLINKED_H
#define TESTS_SUPPORT_UNLINKED_H

/* Names the functions of the program's other files that the test never reaches. A call of one crashes. */
#define UNLINKED(...) __asm__(".weak " #__VA_ARGS__)

#endif
