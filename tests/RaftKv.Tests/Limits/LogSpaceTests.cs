using RaftKv.Raft;
using RaftKv.Testing.Disk;
using RaftKv.Transactions;

namespace RaftKv.Tests.Limits;

/// <summary>The log takes as much of the disk as is needed of it, however few its entries are.</summary>
public sealed class LogSpaceTests
{
    private const int Megabyte = 1024 * 1024;

    [Long]
    [Fact]
    public async Task Overwriting_and_compacting_one_large_key_never_fills_the_disk()
    {
        // A disk of 400 MB, the default sizes and values of 1 MiB, all divided by eight.
        SimulatedDisk disk = new(new SplittableRandom(1)) { CapacityBytes = 50_000_000 };
        await using KeyValueStore store = await KeyValueStore.OpenAsync(Options(disk, 8 * Megabyte));
        byte[] value = Incompressible.Bytes(Megabyte / 8);

        for (int i = 0; i < 1000; i++)
            await store.CompactAsync((await PutAsync(store, value)).Revision);
    }

    [Long]
    [Fact]
    public async Task Commands_that_change_nothing_do_not_stay_in_the_log()
    {
        SimulatedDisk disk = new(new SplittableRandom(1));
        await using KeyValueStore store = await KeyValueStore.OpenAsync(Options(disk, Megabyte));
        Transaction failing = Transaction.When(Compare.Version("k").Greater(0))
            .Then(Operation.Put("k"u8.ToArray(), Incompressible.Bytes(Megabyte)));

        for (int i = 0; i < 60; i++)
            Assert.False((await store.TransactAsync(failing)).Succeeded);

        await Until.True(() => disk.UsedBytes < 20 * Megabyte, "the log is given up");
    }

    private static KeyValueStoreOptions Options(SimulatedDisk disk, int bytes) => new()
    {
        Storage = disk.Root,
        RequestTimeout = OneMember.RequestTime,
        TickInterval = TimeSpan.FromMilliseconds(10),
        LogSegmentBytes = bytes,
        CheckpointBytes = bytes,
    };

    // Checkpoints and releases run beside the writer, who may be ahead of them for a moment.
    private static async Task<PutResult> PutAsync(KeyValueStore store, byte[] value)
    {
        PutResult? done = null;
        await Until.True(
            async () =>
            {
                try
                {
                    done = await store.PutAsync("k"u8.ToArray(), value);
                }
                catch (RaftKvException refusal) when (refusal.Error == RaftKvError.NoSpace)
                {
                    return false;
                }
                return true;
            },
            "there is room");
        return done!;
    }
}
