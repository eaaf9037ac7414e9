namespace RaftKv.Cli.Tests.Clusters;

/// <summary>The first line of <c>raftkv status</c>.</summary>
public sealed class StatusSummaryTests
{
    [Fact]
    public async Task The_summary_attributes_its_figure_to_the_leader_and_names_the_members_that_the_tool_could_not_reach()
    {
        await using EmbeddedMembers cluster = await new EmbeddedMembers().StartAsync(3);
        Assert.EndsWith("of which 1 more may fail.", (await cluster.SucceedAsync("status", "--wait")).Split('\n')[0], StringComparison.Ordinal);
        int follower = cluster.Stores[1].Leader == cluster.Stores[1].Status.NodeId ? 3 : 2;

        await cluster.Stores[follower - 1].DisposeAsync();

        Assert.Contains(
            $" more may fail. That figure is the leader's. This tool could not reach {cluster.AddressOf(follower)}.",
            (await cluster.SucceedAsync("status")).Split('\n')[0], StringComparison.Ordinal);
    }
}
