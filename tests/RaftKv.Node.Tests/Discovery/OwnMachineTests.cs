using RaftKv.Node.Tests.Support;

namespace RaftKv.Node.Tests.Discovery;

/// <summary><c>Peers</c> on a bare node, with an in-memory state machine that has no snapshots.</summary>
public sealed class OwnMachineTests
{
    [Long]
    [Fact]
    public async Task A_node_that_starts_later_joins_and_gets_every_command()
    {
        using TemporaryFolder folder = new();
        using ReservedPort first = new(), second = new();
        RaftNodeOptions Options(string name, string peers) => new()
        {
            DataDirectory = Path.Combine(folder.Path, name),
            Peers = peers,
            Voters = 1,
            LogSegmentBytes = 64 * 1024,
            RequestTimeout = Until.WaitLimit,
        };
        await using RaftNode initialMember = await RaftNode.StartAsync(Options("a", $"{first.Address}"), new ListMachine(), Token);
        await Until.True(() => initialMember.Status.IsReady, "it has founded");
        await initialMember.ProposeAsync(new byte[] { 7 }, Token);
        ListMachine machine = new();

        await using RaftNode later = await RaftNode.StartAsync(Options("b", $"{first.Address},{second.Address}"), machine, Token);

        await Until.True(() => machine.Commands is [[7]], "it has the command");
        Assert.Equal(second.Address, later.ListenEndPoint);
        Assert.NotEqual(initialMember.NodeId, later.NodeId);
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;
}
