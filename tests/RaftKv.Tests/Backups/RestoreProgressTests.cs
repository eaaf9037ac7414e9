using RaftKv.Backups;
using RaftKv.Testing.World;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Backups;

/// <summary>Every member logs how far the restore is, not only the leader that performs it.</summary>
public sealed class RestoreProgressTests
{
    [Fact]
    public void A_member_that_waits_for_a_restore_logs_what_it_waits_for() => SimulatedMember.Run(members: 3, leaseTime: null, async member =>
    {
        SimulatedNode follower = member.Cluster.Nodes.First(node => node != member.Cluster.Leader);
        LineLogger log = new();
        KeyValueStoreOptions options = new() { Restore = new() { Target = new MemoryTarget() }, LoggerFactory = log };
        Task restore =
            new BootstrapRestoreRunner(follower.Requests!, (KeyValueStateMachine)follower.Machine!, options, default).EnsureRestoredAsync();

        await member.UntilAsync(() => log.Lines.Any(static line => line.Contains("has received 0", StringComparison.Ordinal)), "progress is logged");
        foreach (SimulatedNode other in member.Cluster.Nodes.Where(node => node != follower))
            other.Pause();
        await member.UntilAsync(() => log.Lines.Any(static line => line.Contains("waits for a leader", StringComparison.Ordinal)), "that is logged");

        Assert.False(restore.IsCompleted);
    });
}
