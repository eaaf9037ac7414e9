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

    public static string[] Keys(IEnumerable<LocalEntry> entries) => [.. entries.Select(entry => entry.KeyText)];

    public static void WaitUntil(Func<bool> condition) => Assert.True(SpinWait.SpinUntil(condition, WaitLimit));

    public static Task<T> OnThread<T>(Func<T> work) =>
        Task.Factory.StartNew(work, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
}
