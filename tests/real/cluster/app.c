/* The program of the recorded pods: an HTTP server on port 8080. All arguments are optional, and
 * times are in milliseconds.
 *
 *   listen=N  opens the port after N            work=N    answers after N
 *   exit=N    exits after N, with code=C        hold=N    uses N MiB of memory
 *   linger=N  serves on for N after SIGTERM, and then exits with stopped=C
 *   pause=1   only waits, as the sandbox of a pod */
#include <netinet/in.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static char **arguments;

static long option(const char *name) {
    for (char **argument = arguments; *argument; argument++)
        if (!strncmp(*argument, name, strlen(name))) return atol(*argument + strlen(name));
    return 0;
}

static void spawn(void *(*work)(void *), long value) {
    pthread_t thread;
    if (!pthread_create(&thread, NULL, work, (void *)value)) pthread_detach(thread);
}

static void *answer(void *value) {
    int connection = (long)value;
    char request[4096];
    if (read(connection, request, sizeof request) > 0) {
        usleep(option("work=") * 1000);
        dprintf(connection, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
    }
    close(connection);
    return NULL;
}

static void *serve(void *unused) {
    usleep(option("listen=") * 1000);
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    struct sockaddr_in address = {AF_INET, htons(8080)};
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    if (bind(listener, (void *)&address, sizeof address) || listen(listener, 128)) _exit(2);
    for (;;) spawn(answer, accept(listener, NULL, NULL));
}

static void *exit_later(void *unused) {
    usleep(option("exit=") * 1000);
    _exit(option("code="));
}

int main(int count, char **values) {
    arguments = values + 1;
    sigset_t term;
    sigemptyset(&term);
    sigaddset(&term, SIGTERM);
    sigprocmask(SIG_BLOCK, &term, NULL);
    signal(SIGPIPE, SIG_IGN);
    signal(SIGCHLD, SIG_IGN);

    long bytes = option("hold=") << 20;
    volatile char *held = malloc(bytes);
    for (long at = 0; at < bytes; at += 4096) held[at] = 1;
    if (!option("pause=")) spawn(serve, 0);
    if (option("exit=")) spawn(exit_later, 0);

    sigwait(&term, &(int){0});
    usleep(option("linger=") * 1000);
    _exit(option("stopped="));
}
