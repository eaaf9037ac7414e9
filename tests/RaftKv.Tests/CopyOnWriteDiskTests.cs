using RaftKv.Diagnostics;
using RaftKv.Raft;
using RaftKv.Testing.Disk;

namespace RaftKv.Tests;

/// <summary>On a full disk that needs new blocks to overwrite a file, a member cannot begin a term. It reports why, and recovers.</summary>
public sealed class CopyOnWriteDiskTests
{
    private const string Cause = "no space for the log, so this member cannot vote or become the leader";

    [Fact, Long]
    public async Task A_member_that_cannot_overwrite_its_log_reports_the_full_disk_as_the_reason_for_having_no_leader()
    {
        SimulatedDisk disk = new(new SplittableRandom(1));
        KeyValueStoreOptions options = new() { Storage = disk.Root, LogSegmentBytes = 64 * 1024, RequestTimeout = OneMember.RequestTime };
        await PutAsync(options);
        disk.Faults = static operation => operation.Kind == DiskOperationKind.Write ? DiskFault.Full : DiskFault.None;

        await using KeyValueStore store = await KeyValueStore.OpenAsync(
            new() { Storage = disk.Root, LogSegmentBytes = options.LogSegmentBytes, RequestTimeout = TimeSpan.FromMilliseconds(200) });

        await Until.True(() => store.Status.NotReadyReason?.Contains(Cause, StringComparison.Ordinal) == true, "the cause is reported");
        disk.Faults = null;
        await Until.True(() => store.Status.IsReady, "the member has space again");
    }

    [Fact, External]
    public async Task On_XFS_with_a_reflink_copy_the_member_and_the_doctor_say_that_preallocation_reserves_nothing()
    {
        using SmallFileSystem disk = new(megabytes: 320, isXfs: true);
        (string data, string copy) = (Path.Combine(disk.Path, "data"), Path.Combine(disk.Path, "copy"));
        await PutAsync(new() { DataDirectory = data, LogSegmentBytes = 1 << 20, RequestTimeout = OneMember.RequestTime });
        SmallFileSystem.Reflink(data, copy);
        string filler = disk.Fill();

        await using KeyValueStore store = await KeyValueStore.OpenAsync(
            new() { DataDirectory = data, LogSegmentBytes = 1 << 20, RequestTimeout = TimeSpan.FromMilliseconds(200) });

        await Until.True(() => store.Status.NotReadyReason?.Contains(Cause, StringComparison.Ordinal) == true, "the cause is reported");
        Assert.Contains("reflink", store.Status.NotReadyReason, StringComparison.Ordinal);
        await Until.True(
            async () => ClusterDiagnoser.Evaluate(ClusterFacts.Parse(await store.Diagnostics.CollectAsync(withHashes: false)), null)
                .Any(static finding => finding.IsCritical && finding.ToString().Contains("reflink", StringComparison.Ordinal)),
            "the doctor reports the cause");
        File.Delete(filler);
        await Until.True(() => store.Status.IsReady, "the member has space again");
    }

    private static async Task PutAsync(KeyValueStoreOptions options)
    {
        await using KeyValueStore store = await KeyValueStore.OpenAsync(options);
        await store.PutAsync("key", "value");
    }
}
