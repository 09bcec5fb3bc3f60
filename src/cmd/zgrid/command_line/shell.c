//  shell: see shell.h. Each line is run by a process of its own, so that Ctrl-C ends a command
//  that goes on for ever (watch, top), and not the shell.
//  SPDX-License-Identifier: MPL-2.0
#include "shell.h"

#ifndef HAVE_EDIT

bool
shell_wanted (void)
{
    return false;
}

int
shell_run (int argc, char **argv)
{
    (void) argc;
    (void) argv;
    return 2;
}

#else

#    include <errno.h>
#    include <fcntl.h>
#    include <histedit.h>
#    include <signal.h>
#    include <stdint.h>
#    include <stdio.h>
#    include <stdlib.h>
#    include <string.h>
#    include <sys/stat.h>
#    include <sys/wait.h>
#    include <unistd.h>

#    include "commands.h"
#    include "context.h"
#    include "secret_arguments.h"
#    include "cmd/zgrid/terminal/words.h"

#    define LINES_KEPT 1000
#    define OFFERS_MAX 200 // More names than anybody reads

typedef struct {
    EditLine *edit;
    History *history;
    char **given; // The options that the shell was started with
    int given_count;
    char map[256]; // Chosen by "use"; empty: as the options say
    char hint[256];
    bool cancelled; // The line was given up with Ctrl-C
} s_shell_t;

bool
shell_wanted (void)
{
    return isatty (STDIN_FILENO) && isatty (STDOUT_FILENO);
}

//  ------------------------------------------------------------------------------------------------
//  Running the tool itself

//  Starts `zgrid` with the shell's options and these words; out: its standard output, or -1 for ours; then it
//  does not write to the standard error. Returns the process, or -1.
static pid_t
s_start (const s_shell_t *self, const char *const *words, int count, int out)
{
    const char *all[2 * WORDS_MAX + 5] = { "zgrid" };
    int size = 1;
    for (int at = 0; at < self->given_count && size < WORDS_MAX; at++)
        all[size++] = self->given[at];
    if (*self->map) {
        all[size++] = "--map";
        all[size++] = self->map;
    }
    all[size++] = SHELL_END_OF_DEFAULTS;
    for (int at = 0; at < count; at++)
        all[size++] = words[at];
    fflush (stdout);
    pid_t pid = fork ();
    if (pid)
        return pid;
    signal (SIGINT, SIG_DFL);
    signal (SIGQUIT, SIG_DFL);
    signal (SIGHUP, SIG_DFL);
    int none = out >= 0 ? open ("/dev/null", O_RDWR) : -1;
    if (out >= 0) {
        dup2 (none, STDIN_FILENO);
        dup2 (out, STDOUT_FILENO);
        dup2 (none, STDERR_FILENO);
    }
    if (secret_arguments_export (all))
        execv ("/proc/self/exe", (char **) (uintptr_t) all);
    _exit (127);
}

static void
s_wait (pid_t pid)
{
    int status;
    while (waitpid (pid, &status, 0) == -1 && errno == EINTR) {
    }
}

//  ------------------------------------------------------------------------------------------------
//  Completion

typedef struct {
    char *text; // The lines of `zgrid complete`, with zeros at their ends
    char *words[OFFERS_MAX];
    int count;
    bool files;
} s_offers_t;

//  What may stand in the place of the line's last word.
static void
s_candidates (const s_shell_t *self, const char *line, s_offers_t *offers)
{
    *offers = (s_offers_t) { .count = 0 };
    int ends[2];
    //  "use" knows maps, as this command does
    bool use = strncmp (line, "use ", 4) == 0;
    char *whole = malloc (strlen (line) + 32);
    if (!whole || pipe2 (ends, O_CLOEXEC) != 0) {
        free (whole);
        return;
    }
    sprintf (whole, "zgrid %s%s", use ? "map show " : "", use ? line + 4 : line);
    pid_t pid = s_start (self, (const char *[]) { "complete", whole }, 2, ends[1]);
    close (ends[1]);
    FILE *said = fdopen (ends[0], "r");
    size_t room = 0;
    ssize_t size = said ? getdelim (&offers->text, &room, 0, said) : -1;
    if (said)
        fclose (said);
    s_wait (pid);
    free (whole);
    char *at = offers->text;
    while (size > 0 && at && *at && offers->count < OFFERS_MAX) {
        char *next = at + strcspn (at, "\n");
        bool more = *next != 0;
        *next = 0;
        at[strcspn (at, "\t")] = 0;
        if (strcmp (at, ":files") == 0)
            offers->files = true;
        else
            offers->words[offers->count++] = at;
        at = more ? next + 1 : NULL;
    }
}

static void
s_list (const s_offers_t *offers)
{
    size_t widest = 1, column = 0;
    for (int at = 0; at < offers->count; at++)
        if (strlen (offers->words[at]) > widest)
            widest = strlen (offers->words[at]);
    putchar ('\n');
    for (int at = 0; at < offers->count; at++) {
        if (column && column + widest + 2 > terminal_width (stdout, 0)) {
            putchar ('\n');
            column = 0;
        }
        printf ("%-*s  ", (int) widest, offers->words[at]);
        column += widest + 2;
    }
    printf ("%s\n", offers->count == OFFERS_MAX ? "..." : "");
    fflush (stdout);
}

//  Tab: adds what all offers have in common, or lists them.
static unsigned char
s_complete (EditLine *edit, int key)
{
    (void) key;
    s_shell_t *self;
    el_get (edit, EL_CLIENTDATA, &self);
    const LineInfo *info = el_line (edit);
    char *line = strndup (info->buffer, (size_t) (info->cursor - info->buffer));
    if (!line)
        return CC_ERROR;
    s_offers_t offers;
    s_candidates (self, line, &offers);
    const char *blank = strrchr (line, ' '), *word = blank ? blank + 1 : line;
    const char quote[2] = { *word == '"' || *word == '\'' ? *word : 0 };
    size_t typed = strlen (word) - strlen (quote), same = offers.count ? strlen (offers.words[0]) : 0;
    for (int at = 1; at < offers.count; at++)
        for (size_t letter = 0; letter < same; letter++)
            if (offers.words[0][letter] != offers.words[at][letter])
                same = letter;
    unsigned char result = CC_ERROR;
    if (offers.files)
        result = _el_fn_complete (edit, key);
    else if (same > typed || (offers.count == 1 && same == typed)) {
        char *rest = strndup (offers.words[0] + typed, same - typed);
        if (rest)
            el_insertstr (edit, rest);
        free (rest);
        if (offers.count == 1) {
            el_insertstr (edit, quote);
            el_insertstr (edit, " ");
        }
        result = CC_REFRESH;
    } else if (offers.count) {
        s_list (&offers);
        result = CC_REDISPLAY;
    }
    free (offers.text);
    free (line);
    return result;
}

//  ------------------------------------------------------------------------------------------------
//  The line

static char *
s_prompt (EditLine *edit)
{
    static char text[300];
    s_shell_t *self;
    el_get (edit, EL_CLIENTDATA, &self);
    snprintf (text, sizeof text, "zgrid%s%s> ", *self->map ? ":" : "", self->map);
    return text;
}

//  At the right: how the command is used, as far as there is room.
static char *
s_hint (EditLine *edit)
{
    s_shell_t *self;
    el_get (edit, EL_CLIENTDATA, &self);
    const LineInfo *info = el_line (edit);
    char name[32] = "";
    size_t size = strcspn (info->buffer, " "), all = (size_t) (info->lastchar - info->buffer);
    size_t taken = strlen (s_prompt (edit)) + all + 3, width = terminal_width (stdout, 0);
    self->hint[0] = 0;
    if (size < all && size < sizeof name && width > taken + 10) {
        memcpy (name, info->buffer, size);
        const tool_command_t *command = commands_find (name);
        size_t room = width - taken;
        if (command && *command->usage)
            snprintf (self->hint, room < sizeof self->hint ? room : sizeof self->hint, "%s", command->usage);
    }
    return self->hint;
}

//  A blank ends a word: the hint may be another one.
static unsigned char
s_blank (EditLine *edit, int key)
{
    (void) key;
    return el_insertstr (edit, " ") == 0 ? CC_REFRESH : CC_ERROR;
}

//  Ctrl-C gives the line up.
static unsigned char
s_cancel (EditLine *edit, int key)
{
    (void) key;
    s_shell_t *self;
    el_get (edit, EL_CLIENTDATA, &self);
    self->cancelled = true;
    return CC_NEWLINE;
}

static bool
s_open (s_shell_t *self)
{
    HistEvent event;
    char path[PATH_ROOM];
    self->edit = el_init ("zgrid", stdin, stdout, stderr);
    self->history = history_init ();
    if (!self->edit || !self->history)
        return false;
    history (self->history, &event, H_SETSIZE, LINES_KEPT);
    history (self->history, &event, H_SETUNIQUE, 1);
    if (context_path (path, "/history"))
        history (self->history, &event, H_LOAD, path);
    el_set (self->edit, EL_CLIENTDATA, self);
    el_set (self->edit, EL_EDITOR, "emacs");
    el_set (self->edit, EL_PROMPT, s_prompt);
    el_set (self->edit, EL_RPROMPT, s_hint);
    el_set (self->edit, EL_HIST, history, self->history);
    el_set (self->edit, EL_ADDFN, "zgrid-complete", "completes a word", s_complete);
    el_set (self->edit, EL_ADDFN, "zgrid-blank", "inserts a blank", s_blank);
    el_set (self->edit, EL_ADDFN, "zgrid-cancel", "gives the line up", s_cancel);
    el_set (self->edit, EL_BIND, "^I", "zgrid-complete", NULL);
    el_set (self->edit, EL_BIND, " ", "zgrid-blank", NULL);
    el_set (self->edit, EL_BIND, "^R", "em-inc-search-prev", NULL);
    //  The terminal sends no signal while a line is edited
    el_set (self->edit, EL_SETTY, "-d", "-isig", NULL);
    el_set (self->edit, EL_BIND, "^C", "zgrid-cancel", NULL);
    return true;
}

//  Keeps the history for the next time; it may have values, so nobody else may read it.
static void
s_close (s_shell_t *self)
{
    HistEvent event;
    char path[PATH_ROOM];
    mode_t before = umask (077);
    if (self->history && context_make_folder () && context_path (path, "/history"))
        history (self->history, &event, H_SAVE, path);
    umask (before);
    if (self->history)
        history_end (self->history);
    if (self->edit)
        el_end (self->edit);
}

//  False: it was the last line.
static bool
s_run (s_shell_t *self, const char *line)
{
    words_t words;
    bool good = words_split (&words, line), go_on = true;
    const char *const *typed = words.words;
    //  Pasted lines have the program's name in front
    if (words.count && strcmp (*typed, "zgrid") == 0) {
        typed++;
        words.count--;
    }
    const char *first = words.count ? *typed : "";
    if (!good || words.open)
        fputs (good ? "zgrid: missing closing quote\n" : "zgrid: too many arguments\n", stderr);
    else if (strcmp (first, "exit") == 0 || strcmp (first, "quit") == 0)
        go_on = false;
    else if (strcmp (first, "use") == 0 && words.count == 2)
        snprintf (self->map, sizeof self->map, "%s", typed[1]);
    else if (strcmp (first, "use") == 0)
        fputs ("usage: use MAP\n", stderr);
    else if (words.count) {
        pid_t pid = s_start (self, typed, words.count, -1);
        if (pid < 0)
            perror ("zgrid");
        else
            s_wait (pid);
    }
    words_end (&words);
    return go_on;
}

int
shell_run (int argc, char **argv)
{
    s_shell_t self = { .given = argv + 1, .given_count = argc - 1 };
    signal (SIGINT, SIG_IGN);
    signal (SIGQUIT, SIG_IGN);
    signal (SIGHUP, SIG_IGN); // A terminal that is closed ends the input
    bool go_on = s_open (&self);
    if (go_on)
        puts ("Type `help` to list commands, `use MAP` to select a map, or `exit` to quit. Press Tab "
              "to complete.");
    while (go_on) {
        int size = 0;
        self.cancelled = false;
        el_set (self.edit, EL_PREP_TERM, 1); // Before the prompt: somebody may type at once
        const char *line = el_gets (self.edit, &size);
        if (self.cancelled)
            puts ("^C");
        else if (!line || size <= 0) {
            putchar ('\n');
            go_on = false;
        } else {
            HistEvent event;
            if (line[strspn (line, " \n")])
                history (self.history, &event, H_ENTER, line);
            go_on = s_run (&self, line);
        }
    }
    s_close (&self);
    return EXIT_DONE;
}

#endif
