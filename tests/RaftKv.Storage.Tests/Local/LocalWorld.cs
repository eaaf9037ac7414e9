using System.Diagnostics;
using RaftKv.Raft;
using RaftKv.Storage.Local;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Local;

/// <summary>Small local stores on simulated disks.</summary>
internal static class LocalWorld
{
    public static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(3);

    public static SimulatedDisk NewDisk() => new(new SplittableRandom(1));

    public static LocalStoreOptions Options(
        bool runsInline = true, long historyBytesMax = 32 << 10, long logIdentity = 1, long checkpointBytes = 64 << 10) => new()
    {
        RunsInline = runsInline,
        CacheBytes = 1 << 20,
        SegmentBytes = 64 << 10,
        CheckpointBytes = checkpointBytes,
        HistoryBytesMax = historyBytesMax,
        LogIdentity = logIdentity,
    };

    public static LocalStore Open(SimulatedDisk disk) => LocalStore.OpenIn(disk.Root, Options());

    /// <summary>Bytes that do not compress.</summary>
    public static byte[] Value(int number, int length = 500)
    {
        byte[] value = new byte[length];
        new SplittableRandom((ulong)number).NextBytes(value);
        return value;
    }

    public static SimulatedDisk CopyOf(SimulatedDisk disk)
    {
        SimulatedDisk copy = NewDisk();
        foreach (string name in disk.Files())
            copy.WriteFile(name, disk.ReadFile(name));
        return copy;
    }

    public static string[] Segments(SimulatedDisk disk) => [.. disk.Files().Where(name => name.EndsWith(".wal", StringComparison.Ordinal))];

    public static string[] Keys(IEnumerable<LocalEntry> entries) => [.. entries.Select(entry => entry.KeyText)];

    /// <summary>Runs a class of tests in another process that has an environment variable, optionally under a command.</summary>
    public static Process StartTestProcess(Type tests, string variable, string value, params string[] wrapper)
    {
        string program = Environment.ProcessPath!;
        string[] assembly = Path.GetFileNameWithoutExtension(program) == "dotnet" ? [tests.Assembly.Location] : [];
        string[] command = [.. wrapper, program, .. assembly, "--filter-class", tests.FullName!];
        return Process.Start(new ProcessStartInfo(command[0], command[1..])
        {
            RedirectStandardOutput = true,
            Environment = { [variable] = value, ["RAFTKV_LONG"] = "1" },
        })!;
    }

    public static void WaitUntil(Func<bool> condition) => Assert.True(SpinWait.SpinUntil(condition, WaitLimit));

    public static Task<T> OnThread<T>(Func<T> work) =>
        Task.Factory.StartNew(work, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
}
