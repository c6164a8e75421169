/* The program `quorate` of the Python package. Its code is in the extension module, so that a wheel holds that code once. */
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

_Noreturn void quorate_main(void);

/* The loader resolves the module's references to Python, which the program never follows. build_backend.py points them here. */
void python_is_absent(void) { abort(); }

int main(void) {
    /* Like any Rust program: a closed pipe is an error, and no file takes the place of a closed standard stream. */
    signal(SIGPIPE, SIG_IGN);
    for (int stream = STDIN_FILENO; stream <= STDERR_FILENO; stream++) {
        if (fcntl(stream, F_GETFD) == -1 && open("/dev/null", O_RDWR) == -1) {
            abort();
        }
    }
    quorate_main();
}
