using RaftKv.Backups;
using RaftKv.Commands;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Tests.Backups;

/// <summary>A real backup folder that disappears under a simulated cluster. Source: docs/operating/backups.md.</summary>
public sealed class MissingFolderTests : IDisposable
{
    private readonly TemporaryFolder _root = new();
    private StoreWorld _world = null!;

    private string Folder => Path.Combine(_root.Path, "backups");

    private string MovedFolder => Path.Combine(_root.Path, "moved");

    private KeyValueStore Store => _world.Store(_world.Cluster.Leader!);

    public void Dispose() => _root.Dispose();

    [Long]
    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public void An_erasure_waits_for_a_briefly_missing_folder_and_loses_no_restore_point(bool leavesMountPoint, bool leaderCrashes)
    {
        long unsaved = OpenAndMoveFolder();
        if (leavesMountPoint)
            Directory.CreateDirectory(Folder);
        RunSeconds(2);
        if (leaderCrashes)
            RestartLeader();

        _ = Store.EraseAsync();
        RunSeconds(10);

        Assert.Contains(Folder, ReadErasure().PendingReason, StringComparison.Ordinal);
        if (leavesMountPoint)
            Directory.Delete(Folder);
        Directory.Move(MovedFolder, Folder);
        RunSeconds(10);
        Assert.Equal((true, true), (ReadErasure().IsComplete, CanRestore(unsaved)));
        Assert.Null(Store.BackupStatus!.LastGap);
    }

    [Long]
    [Theory]
    [InlineData(1)]
    [InlineData(100)]
    public void A_folder_that_stays_empty_gets_a_new_chain_soon_after_the_timeout(int intervalSeconds)
    {
        long unsaved = OpenAndMoveFolder(intervalSeconds);
        Directory.CreateDirectory(Folder);

        RunSeconds(intervalSeconds + 25);
        Assert.Empty(Directory.GetFiles(Folder));
        RunSeconds(20);

        Assert.Null(Store.BackupStatus!.Failure);
        Assert.True(CanRestore(unsaved + 1));
    }

    [Long]
    [Fact]
    public void Backups_fail_for_as_long_as_their_folder_is_missing()
    {
        long unsaved = OpenAndMoveFolder();

        RunSeconds(60);
        Assert.Contains(Folder, Store.BackupStatus!.Failure, StringComparison.Ordinal);
        Assert.False(Directory.Exists(Folder));
        Directory.CreateDirectory(Folder);
        RunSeconds(3);

        Assert.Null(Store.BackupStatus!.Failure);
        Assert.True(CanRestore(unsaved + 1));
    }

    [Long]
    [Fact]
    public void The_revisions_that_a_missing_folder_has_cost_stay_in_the_status_after_the_backups_have_resumed()
    {
        long unsaved = OpenAndMoveFolder();
        KeyValueStore formerLeader = Store;
        Directory.CreateDirectory(Folder);

        RunSeconds(40);
        _world.Run(new ValueTask<NodeId>(_world.Cluster.Leader!.Requests!.TransferLeadershipAsync()));
        RunSeconds(3);

        Assert.False(CanRestore(unsaved));
        Assert.Null(formerLeader.BackupStatus!.Failure);
        Assert.Contains($"Revisions {unsaved} to {unsaved} may not be restorable", $"{formerLeader.BackupStatus}", StringComparison.Ordinal);
    }

    [Long]
    [Fact]
    public void A_forced_erasure_does_not_wait_for_a_missing_folder()
    {
        long unsaved = OpenAndMoveFolder();

        _ = Store.ForceErasureAsync();
        RunSeconds(3);

        Assert.True(Store.Status.CompactedRevision > unsaved);
    }

    [Long]
    [Fact]
    public void A_new_leader_immediately_creates_a_folder_that_it_has_never_seen()
    {
        long unsaved = OpenAndMoveFolder(intervalSeconds: 100, haveFollowersSeenFolder: false);

        RestartLeader();

        Assert.True(CanRestore(unsaved + 1));
    }

    [Fact]
    public async Task A_write_does_not_recreate_a_folder_that_has_disappeared_since_it_was_listed()
    {
        FolderBackupTarget target = new(Directory.CreateDirectory(Folder).FullName);
        await target.ListAsync(CancellationToken.None);
        Directory.Move(Folder, MovedFolder);

        await Assert.ThrowsAnyAsync<IOException>(() => target.WriteAsync("file", Stream.Null, CancellationToken.None));

        Assert.False(Directory.Exists(Folder));
    }

    // Returns an unsaved revision, which the next revision overwrites.
    private long OpenAndMoveFolder(int intervalSeconds = 1, bool haveFollowersSeenFolder = true)
    {
        KeyValueStoreOptions options = new() { Backup = new() { Folder = Folder, Interval = TimeSpan.FromSeconds(intervalSeconds) } };
        _world = new StoreWorld(seed: 1, options: options, format: MachineFormat.Newest, libraryFormat: 3);
        _world.Cluster.RunUntil(() => Store.BackupStatus!.LastGood is not null);
        foreach (SimulatedNode node in _world.Cluster.Nodes.Where(node => haveFollowersSeenFolder && node != _world.Cluster.Leader))
        {
            Task checkTask = _world.Store(node).Backups!.CheckTargetAtStartAsync((ILocalRaftNode)node.Requests!, CancellationToken.None);
            _world.Cluster.RunUntil(() => checkTask.IsCompleted);
        }
        Directory.Move(Folder, MovedFolder);
        long revision = _world.Run(Store.PutAsync("customer", "secret")).Revision;
        _world.Run(Store.DeleteAsync("customer"));
        return revision;
    }

    private void RestartLeader()
    {
        SimulatedNode leader = _world.Cluster.Leader!;
        leader.Crash();
        _world.NextLeader(leader);
        leader.Start();
        _world.Store(leader);
        RunSeconds(3);
    }

    private void RunSeconds(int seconds) => _world.Cluster.Run(seconds * 1_000_000L);

    private ErasureStatus ReadErasure() => _world.Run(new ValueTask<ErasureStatus>(Store.GetErasureStatusAsync()));

    private bool CanRestore(long revision) => BackupReport.Examine(new RestoreOptions { Folder = Folder }).Ranges
        .Any(range => range.FirstRevision <= revision && revision <= range.LastRevision);
}
