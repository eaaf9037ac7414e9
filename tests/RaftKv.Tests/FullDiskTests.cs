using System.Text;
using RaftKv.Raft;
using RaftKv.Testing.Disk;

namespace RaftKv.Tests;

/// <summary>A store on a disk that is small for what is put into it, with the default options.</summary>
public sealed class FullDiskTests
{
    private const int ValueBytes = 20_000;

    [Long, Slow]
    [Fact]
    public async Task A_full_disk_rejects_puts_until_deletions_and_compaction_free_space()
    {
        SimulatedDisk disk = new(new SplittableRandom(1)) { CapacityBytes = 180_000_000 };
        int kept;
        await using (OneMember member = await OneMember.OpenAsync(disk))
        {
            kept = await FillAsync(member.Store, "a");
            Assert.True(kept > 500, $"only {kept} values fit");
            Assert.Equal(kept, await member.Store.CountAsync(KeyRange.All));
            await ClearAsync(member.Store, "a");
            int again = await FillAsync(member.Store, "b");
            Assert.True(again > kept / 4, $"{again} values after {kept}");
            kept = again;
        }
        disk.Crash();
        await using OneMember after = await OneMember.OpenAsync(disk);
        Assert.Equal(kept, await after.Store.CountAsync(KeyRange.All));
        await ClearAsync(after.Store, "b");
    }

    [Fact]
    public async Task A_store_on_a_disk_filled_by_other_files_resumes_automatically_when_space_is_freed()
    {
        SimulatedDisk disk = new(new SplittableRandom(1));
        await using OneMember member = await OneMember.OpenAsync(disk);
        await member.PutAsync("a");
        disk.CapacityBytes = disk.UsedBytes;
        Assert.True(await FillAsync(member.Store, "b") > 0);
        disk.CapacityBytes = long.MaxValue;
        await UntilTakenAsync(member.Store);
    }

    [Long, Slow]
    [Fact]
    public async Task A_real_file_system_of_200_MB_is_filled_emptied_and_filled_again()
    {
        using SmallFileSystem disk = new(megabytes: 200);
        KeyValueStoreOptions options = new() { DataDirectory = disk.Path, RequestTimeout = OneMember.RequestTime };
        int kept;
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(options))
        {
            Assert.True(await FillAsync(store, "a") > 500);
            await ClearAsync(store, "a");
            kept = await FillAsync(store, "b");
            Assert.True(kept > 100);
        }
        await using KeyValueStore again = await KeyValueStore.OpenAsync(options);
        Assert.Equal(kept, await again.CountAsync(KeyRange.All));
        await ClearAsync(again, "b");
    }

    // Until one is refused; all that were taken are acknowledged.
    private static async Task<int> FillAsync(KeyValueStore store, string prefix)
    {
        byte[] value = new byte[ValueBytes];
        new SplittableRandom(1).NextBytes(value);
        for (int count = 0; ; count++)
        {
            try
            {
                await store.PutAsync(Encoding.UTF8.GetBytes($"{prefix}{count:D6}"), value);
            }
            catch (RaftKvException refusal)
            {
                Assert.Equal((RaftKvError.NoSpace, WriteOutcome.NotApplied), (refusal.Error, refusal.Outcome));
                return count;
            }
        }
    }

    private static async Task ClearAsync(KeyValueStore store, string prefix)
    {
        DeleteResult deleted = await store.DeleteAsync(KeyRange.Prefix(prefix));
        await store.CompactAsync(deleted.Revision);
        await UntilTakenAsync(store);
        await store.DeleteAsync("more");
    }

    private static Task UntilTakenAsync(KeyValueStore store) => Until.True(
        async () =>
        {
            try
            {
                await store.PutAsync("more", "x");
                return true;
            }
            catch (RaftKvException refusal) when (refusal.Error == RaftKvError.NoSpace)
            {
                return false;
            }
        },
        "there is room again");
}
