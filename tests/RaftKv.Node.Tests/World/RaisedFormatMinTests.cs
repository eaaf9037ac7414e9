using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Node.Tests.World;

/// <summary>A build drops format 1 after format 2 is active, while the logs still have entries of format 1.</summary>
public sealed class RaisedFormatMinTests
{
    private static readonly LogFormatRange Both = new(LogFormat.First, new LogFormat(1, 2));

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_error_names_the_older_entries_and_its_remedy_works(bool isDiskLost)
    {
        SimulatedCluster cluster =
            new(new SimulatedClusterOptions { Seed = 1, Formats = Both, RaisesFormat = false, OpenMachine = (_, _) => new ListMachine() });
        SimulatedList.Write(cluster);
        cluster.Run(1_000_000);
        Assert.Null(SimulatedList.Change(cluster, MembershipChange.ActivateFormat()));
        cluster.Run(1_000_000);
        SimulatedNode node = SimulatedList.Followers(cluster)[0];
        if (isDiskLost)
            node.Wipe(waits: true);

        Restart(node, new LogFormatRange(Both.Max, Both.Max));
        cluster.RunUntil(() => !node.IsWorking);

        Assert.Equal(RaftKvError.FormatNotSpoken, node.Driver!.StopReason!.Error);
        Assert.DoesNotContain("The group writes", node.Driver.StopReason.Message, StringComparison.Ordinal);
        Assert.Contains("FormatMin 1", node.Driver.StopReason.Message, StringComparison.Ordinal);
        Restart(node, Both);
        cluster.RunUntil(() => SimulatedList.IsReady(node));
    }

    private static void Restart(SimulatedNode node, LogFormatRange formats)
    {
        node.Crash();
        node.Formats = formats;
        node.Start();
    }
}
