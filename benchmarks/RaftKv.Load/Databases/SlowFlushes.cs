using System.IO.MemoryMappedFiles;
using System.Runtime.InteropServices;
using RaftKv.Storage;

namespace RaftKv.Load.Databases;

/// <summary>Adds a delay to every fsync and fdatasync of other processes, through a preloaded library. The delay can change while they run.</summary>
internal sealed class SlowFlushes
{
    private const string LibraryName = "slow-flushes.so";
    private const string Source = """
        #include <fcntl.h>
        #include <stdlib.h>
        #include <sys/mman.h>
        #include <sys/syscall.h>
        #include <time.h>
        #include <unistd.h>

        static const volatile int *millis;

        __attribute__((constructor)) static void map_delay(void)
        {
            int file = open(getenv("FLUSH_DELAY_FILE"), O_RDONLY);
            if ((millis = mmap(0, sizeof(int), PROT_READ, MAP_SHARED, file, 0)) == MAP_FAILED)
                abort();
            close(file);
        }

        static int flush(long call, int file)
        {
            struct timespec left = { *millis / 1000, *millis % 1000 * 1000000L };
            while ((left.tv_sec > 0 || left.tv_nsec > 0) && nanosleep(&left, &left) != 0) { }
            return syscall(call, file);
        }

        int fsync(int file) { return flush(SYS_fsync, file); }
        int fdatasync(int file) { return flush(SYS_fdatasync, file); }
        """;

    private readonly string _delayFile;

    public SlowFlushes(string directory)
    {
        (string source, string library) = (Path.Combine(directory, "slow-flushes.c"), Path.Combine(directory, LibraryName));
        File.WriteAllText(source, Source);
        ChildProcess.Output("cc", "-shared", "-fPIC", "-O2", "-o", library, source);
        File.WriteAllBytes(_delayFile = Path.Combine(directory, "flush-delay"), new byte[sizeof(int)]);
        Variables = new Dictionary<string, string> { ["LD_PRELOAD"] = library, ["FLUSH_DELAY_FILE"] = _delayFile };
    }

    /// <summary>The environment of a process whose flushes are delayed.</summary>
    public IReadOnlyDictionary<string, string> Variables { get; }

    /// <summary>Routes RaftKv's flushes through the library. .NET looks up functions in libc itself, which bypasses a preloaded library.</summary>
    public static void ApplyToThisProcess() => NativeLibrary.SetDllImportResolver(
        typeof(StorageException).Assembly, static (name, _, _) => name == "libc" ? NativeLibrary.GetMainProgramHandle() : 0);

    public void SetDelay(int millis)
    {
        using MemoryMappedFile file = MemoryMappedFile.CreateFromFile(_delayFile);
        using MemoryMappedViewAccessor view = file.CreateViewAccessor();
        view.Write(0, millis);
    }
}
