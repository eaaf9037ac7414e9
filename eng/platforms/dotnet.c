// Replaces dotnet.exe under Wine, also for the processes that tests start. Runtime packs have no such program. Like the real one, it hands its
// arguments to hostfxr, which lies at host\fxr\VERSION beside it.
#include <stdio.h>
#include <wchar.h>
#include <windows.h>

typedef int (*host_main)(int count, wchar_t **arguments, const wchar_t *host, const wchar_t *root, const wchar_t *application);

int wmain(int count, wchar_t **arguments)
{
    static wchar_t host[4096], root[4096], library[8192];
    GetModuleFileNameW(NULL, host, ARRAYSIZE(host));
    wcscpy(root, host);
    *wcsrchr(root, L'\\') = 0;
    swprintf(library, ARRAYSIZE(library), L"%ls\\host\\fxr\\%ls\\hostfxr.dll", root, VERSION);
    host_main run = (host_main)GetProcAddress(LoadLibraryW(library), "hostfxr_main_startupinfo");
    if (!run)
        return fprintf(stderr, "%ls could not be loaded.\n", library), 1;
    // hostfxr takes the program from the arguments when the application named here does not exist.
    swprintf(library, ARRAYSIZE(library), L"%ls\\dotnet.dll", root);
    return run(count, arguments, host, root, library);
}
