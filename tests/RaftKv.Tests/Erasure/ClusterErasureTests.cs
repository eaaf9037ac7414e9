using System.Text;
using RaftKv.Commands;
using RaftKv.Erasure;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Objects;
using RaftKv.Raft;
using RaftKv.Testing.World;
using RaftKv.Tests.Backups;
using RaftKv.Tests.Objects;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Erasure;

/// <summary>Erasures together with automatic membership, failing backups and callers that crash. Source: docs/operating/erasure.md.</summary>
public sealed class ClusterErasureTests
{
    private const string Secret = "Jane Doe, 12 Elm Street";

    private readonly MemoryTarget _target = new();
    private StoreWorld _world = null!;

    private SimulatedNode Leader => _world.Cluster.Leader!;

    private SimulatedNode Follower => _world.Cluster.Nodes.First(node => node != Leader);

    private KeyValueStore Store => _world.Store(Leader);

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_replica_that_has_left_is_named_until_it_returns_and_erases_its_files(bool wasLeader)
    {
        SimulatedNode learner = OpenWithLearner();
        SimulatedNode gone = wasLeader ? Leader : learner;
        Leave(gone);

        ErasureStatus status = Run(Store.EraseAsync());

        Assert.True(Holds(gone));
        Assert.False(status.IsComplete);
        Assert.Contains($"Member {gone.Id} ", status.ToString(), StringComparison.Ordinal);
        gone.Start();
        Admit(gone);
        _world.Cluster.Run(3_000_000);
        Assert.True(Status().IsComplete && !Holds(gone));
    }

    [Fact]
    public void A_member_that_an_operator_removed_is_not_named()
    {
        SimulatedNode learner = OpenWithLearner();
        learner.Crash();
        SimulatedMembership removal = Leader.Change(MembershipChange.Remove(learner.Id));
        _world.Cluster.RunUntil(() => removal.IsOver);

        Assert.True(Run(Store.EraseAsync()).IsComplete);
    }

    [Fact]
    public void An_erasure_stays_complete_when_a_replica_leaves_after_it()
    {
        SimulatedNode learner = OpenWithLearner();
        Run(Store.EraseAsync());

        Leave(learner);

        Assert.True(Status().IsComplete);
    }

    [Fact]
    public void A_member_reports_again_when_a_delayed_report_overwrites_its_last_one()
    {
        _world = new StoreWorld(seed: 1, format: MachineFormat.Newest);
        long revision = Run(Store.EraseAsync()).Revision;
        _world.Cluster.Run(1_000_000);

        _world.Run(Leader.Requests!.ProposeAsync(CommandCodec.Encode(new EraseCommand(ErasureStep.Working, revision, Follower.Id.Value))));
        _world.Cluster.Run(1_000_000);

        Assert.True(Status().IsComplete);
    }

    [Fact]
    public void An_erasure_during_an_outage_of_the_backup_target_loses_no_restore_point()
    {
        long unsaved = OpenWithFailingBackups();

        Task<ErasureStatus> erasing = _world.Store(Follower).EraseAsync();
        _world.Cluster.Run(2_000_000);
        _target.BeforeWrite = static _ => Task.CompletedTask;
        _world.Cluster.Run(5_000_000);

        Assert.True(CanRestore(unsaved));
        Assert.True(Run(erasing).IsComplete);
    }

    [Fact]
    public void An_erasure_continues_after_its_caller_and_leader_has_crashed()
    {
        _world = new StoreWorld(seed: 1, format: MachineFormat.Newest);
        (SimulatedNode caller, SimulatedNode survivor) = (Leader, Follower);
        using ReplicatedObject<Bank> bank = _world.Store(survivor).OpenObject<Bank, BankJson>("bank");
        _world.Run(bank.ExecuteAsync(new Transfer("reserve", "other", 1)));
        WriteSecret();
        _ = Store.EraseAsync();
        _world.Cluster.RunUntil(() => ((KeyValueStateMachine)survivor.Machine!).Metadata.ErasureRecord.PendingRequestRevision > 0);

        caller.Crash();
        _world.Cluster.Run(10_000_000);

        Assert.False(Holds(survivor));
        Assert.Empty(Status().Objects);
    }

    [Long]
    [Fact]
    public void A_replica_that_was_removed_as_unreachable_is_named_until_it_is_dismissed()
    {
        SimulatedNode learner = OpenWithLearner();
        learner.Crash();
        Assert.False(Run(Store.EraseAsync()).IsComplete);

        _world.Cluster.Run(130_000_000);

        FormerMember former = Assert.Single(Status().FormerMembers);
        Assert.Equal((learner.Id, "node4:7000", false), (former.NodeId, former.Address, Status().IsComplete));
        Assert.True(Run(_world.Store(Follower).DismissFormerMembersAsync([learner.Id])).IsComplete);
        Assert.True(Run(Store.EraseAsync()).IsComplete);
    }

    [Fact]
    public void The_oldest_of_too_many_former_members_are_represented_by_one_entry()
    {
        SimulatedNode learner = OpenWithLearner();
        _world.Run(Store.Records.ChangeAsync(
            [.. Enumerable.Range(100, FormerMemberRecordCleaner.RecordCountMax + 10).Select(
                static id => FormerMemberRecords.CreateRecordChange(new NodeId(id), address: null))]));

        Leave(learner);
        _world.Cluster.Run(2_000_000);

        NodeId[] listed = [.. Status().FormerMembers.Select(static member => member.NodeId)];
        Assert.Equal(
            (FormerMemberRecordCleaner.RecordCountMax + 1, true, true), (listed.Length, listed.Contains(NodeId.None), listed.Contains(learner.Id)));
    }

    [Long]
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void An_erasure_that_waits_for_the_backups_says_why_and_starts_when_they_resume_or_it_is_forced(bool isForced)
    {
        long unsaved = OpenWithFailingBackups();
        Assert.Contains("The target is down.", Run(Store.EraseAsync(TimeSpan.Zero)).PendingReason, StringComparison.Ordinal);
        foreach (SimulatedNode node in _world.Cluster.Nodes)
        {
            node.Crash();
            node.Start();
            _world.Store(node);
        }
        _world.Cluster.Run(70_000_000);
        Assert.Equal((false, 0L), (Status().IsComplete, Store.Status.CompactedRevision));

        if (isForced)
            Assert.All(Run(_world.Store(Follower).ForceErasureAsync()).Members, static member => Assert.True(member.IsDone));
        _target.BeforeWrite = static _ => Task.CompletedTask;
        _world.Cluster.Run(10_000_000);

        Assert.Equal((true, !isForced), (Status().IsComplete, CanRestore(unsaved)));
        Assert.DoesNotContain(_world.Cluster.Nodes, Holds);
        _target.BeforeWrite = static _ => throw new IOException("The target is down again.");
        Assert.NotNull(Run(Store.EraseAsync(TimeSpan.Zero)).PendingReason);
    }

    [Theory]
    [InlineData(MachineFormat.Seventh)]
    [InlineData(MachineFormat.Newest)]
    public void Concurrent_erasures_of_a_store_with_objects_complete_and_then_stop(int format)
    {
        _world = new StoreWorld(seed: 1, format: format);
        using ReplicatedObject<Bank> bank = Store.OpenObject<Bank, BankJson>("bank");
        _world.Run(bank.ExecuteAsync(new Transfer("reserve", "other", 1)));

        Task<ErasureStatus>[] calls = [.. _world.Cluster.Nodes.Select(node => _world.Store(node).EraseAsync())];

        Assert.All(calls, call => Assert.True(Run(call).IsComplete));
        long revision = Status().Revision;
        _world.Cluster.Run(3_000_000);
        Assert.Equal(revision, Status().Revision);
    }

    private static bool Holds(SimulatedNode node) =>
        node.Disk.Files().Any(file => node.Disk.ReadFile(file).AsSpan().IndexOf(Encoding.UTF8.GetBytes(Secret)) >= 0);

    private SimulatedNode OpenWithLearner()
    {
        _world = new StoreWorld(seed: 1, format: MachineFormat.Newest, voters: 3);
        SimulatedNode learner = _world.Cluster.AddNode();
        Admit(learner);
        WriteSecret();
        _world.Cluster.Run(500_000);
        return learner;
    }

    // Returns a revision that is not saved.
    private long OpenWithFailingBackups()
    {
        KeyValueStoreOptions options = new() { Backup = new() { Target = _target, Interval = TimeSpan.FromSeconds(1) } };
        _world = new StoreWorld(seed: 1, options: options, format: MachineFormat.Newest, libraryFormat: 3);
        long saved = _world.Run(Store.PutAsync("kept", "value")).Revision;
        _world.Cluster.RunUntil(() => Store.BackupStatus!.Revision == saved);
        _target.BeforeWrite = static _ => throw new IOException("The target is down.");
        return WriteSecret();
    }

    private void Admit(SimulatedNode node)
    {
        _world.Store(node);
        SimulatedMembership change = Leader.Change(MembershipChange.AdmitAsLearner(node.Id, $"node{node.Id}:7000"));
        _world.Cluster.RunUntil(() => change.IsOver);
    }

    private void Leave(SimulatedNode node)
    {
        node.Stop();
        _world.Cluster.RunUntil(() => !node.IsWorking && _world.Cluster.Leader?.Driver!.Status.Configuration.IsMember(node.Id) == false);
        node.Kill();
    }

    private long WriteSecret()
    {
        long revision = _world.Run(Store.PutAsync("customer", Secret)).Revision;
        _world.Run(Store.DeleteAsync("customer"));
        return revision;
    }

    private bool CanRestore(long revision) => BackupReport.Examine(new RestoreOptions { Target = _target }).Ranges
        .Any(range => range.FirstRevision <= revision && revision <= range.LastRevision);

    private ErasureStatus Status() => Run(Store.GetErasureStatusAsync());

    private T Run<T>(Task<T> call) => _world.Run(new ValueTask<T>(call));
}
