using RaftKv.Backups;
using RaftKv.Testing.World;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Backups;

/// <summary>Every member logs how far the restore is, not only the leader that performs it.</summary>
public sealed class RestoreProgressTests : IDisposable
{
    private readonly LineLogger _log = new();

    [Fact]
    public void A_member_that_waits_for_a_restore_logs_what_it_waits_for() => SimulatedMember.Run(members: 3, leaseTime: null, async member =>
    {
        SimulatedNode follower = member.Cluster.Nodes.First(node => node != member.Cluster.Leader);
        Task restore = WaitForRestoreAsync(follower);

        await member.UntilAsync(() => IsLogged("waits for the leader to send the restored state"), "progress is logged");
        foreach (SimulatedNode other in member.Cluster.Nodes.Where(node => node != follower))
            other.Pause();
        await member.UntilAsync(() => IsLogged("waits for a leader"), "that is logged");

        Assert.False(restore.IsCompleted);
    });

    [Fact]
    public void A_waiting_member_warns_if_its_cluster_gets_other_data() => SimulatedMember.Run(members: 3, leaseTime: null, async member =>
    {
        Task restore = WaitForRestoreAsync(member.Cluster.Nodes.First(node => node != member.Cluster.Leader));

        await member.Store.PutAsync("early", "write");
        await member.UntilAsync(() => restore.IsCompleted, "the member opens");

        await restore;
        Assert.True(IsLogged("ignores the setting Restore"));
    });

    public void Dispose() => _log.Dispose();

    private bool IsLogged(string text) => _log.Lines.Any(line => line.Contains(text, StringComparison.Ordinal));

    private Task WaitForRestoreAsync(SimulatedNode node)
    {
        KeyValueStoreOptions options = new() { Restore = new() { Target = new MemoryTarget() }, LoggerFactory = _log };
        return new BootstrapRestoreRunner(node.Requests!, (KeyValueStateMachine)node.Machine!, options, default).EnsureRestoredAsync();
    }
}
