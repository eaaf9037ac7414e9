using RaftKv.Commands;
using RaftKv.Diagnostics;
using RaftKv.Testing.World;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Limits;

/// <summary>A member needs a snapshot, and its disk has no room for it.</summary>
public sealed class SnapshotSpaceTests
{
    private const long Second = 1_000_000;
    private const int ValueBytes = 50_000;
    private const int Keys = 60;
    private const long FreeBytes = Keys * ValueBytes / 2;

    [Theory, Long]
    [InlineData(false)]
    [InlineData(true)]
    public void A_member_without_room_for_a_snapshot_reports_the_size_once_and_waits_for_room(bool shrinksStore)
    {
        LineLogger log = new();
        StoreWorld world = new(seed: 1, logBytesKeptMax: 0, new KeyValueStoreOptions { LoggerFactory = log }, format: MachineFormat.Newest);
        KeyValueStore store = world.Store(world.Cluster.Leader!);
        SimulatedNode follower = world.Cluster.Nodes.First(node => node != world.Cluster.Leader);
        world.Run(store.PutAsync("kept", ""));
        world.Cluster.Run(Second);
        follower.Crash();
        for (int key = 0; key < Keys; key++)
            world.Run(store.PutAsync(KeyRange.ToUtf8($"large/{key}"), Incompressible.Bytes(ValueBytes)));
        world.Cluster.Run(2 * Second);
        follower.Disk.CapacityBytes = follower.Disk.UsedBytes + FreeBytes;
        long bytesBefore = follower.Disk.BytesWritten;

        follower.Start();
        KeyValueStore lagging = world.Store(follower);
        world.Cluster.Run(10 * Second);

        Assert.InRange(follower.Disk.BytesWritten - bytesBefore, FreeBytes / 2, 2 * FreeBytes);
        string report = Assert.Single(log.Lines, line => line.Contains("snapshot", StringComparison.Ordinal));
        Assert.Contains($"It needs about {(store.Status.StoreBytesUsed >> 20) + 1} MiB, and 1 MiB are free", report, StringComparison.Ordinal);
        Assert.Equal(2, lagging.Status.Revision);

        if (shrinksStore)
            world.Complete(store.CompactAsync(world.Run(store.DeleteAsync(KeyRange.Prefix("large/"))).Revision));
        else
            follower.Disk.CapacityBytes += 4 * FreeBytes;
        world.Cluster.RunUntil(() => lagging.Status.Revision == store.Status.Revision);
    }

    [Fact]
    public void Doctor_warns_about_a_member_that_has_no_room_for_the_largest_store()
    {
        ClusterFacts facts = new()
        {
            Cluster = "shop",
            Reporter = 1,
            Members = [new ListedMember(1, "1", Votes: true), new ListedMember(2, "2", Votes: true), new ListedMember(3, "3", Votes: true)],
            Answers =
            [
                new MemberFacts { Id = 1, StoreBytesUsed = 4L << 30, FreeBytes = 5L << 30 },
                new MemberFacts { Id = 2, StoreBytesUsed = 1L << 30, FreeBytes = 2L << 30 },
            ],
        };

        Finding finding = Assert.Single(StorageChecks.Run(facts));

        Assert.Equal(["2"], finding.Members);
        Assert.Contains($"snapshot needs about {FindingFormatter.FormatSize(4L << 30)}", finding.Text, StringComparison.Ordinal);
    }
}
