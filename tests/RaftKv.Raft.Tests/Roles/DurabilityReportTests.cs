using RaftKv.Raft.Messages;
using RaftKv.Raft.Tests.Traces;

namespace RaftKv.Raft.Tests.Roles;

/// <summary>Source: docs/internals/divergence.md, commits by followers: when a leader reports, and when it does not.</summary>
public sealed class DurabilityReportTests
{
    private const string Enabled = "library=4 reports=on incarnations=on";

    [Theory]
    [InlineData($"3 {Enabled}", "")]
    [InlineData($"4 {Enabled}", "change 1 l4; settle")]
    [InlineData($"3 {Enabled}", "cut 3; propose 1 x; settle; tick 1; settle")]
    public void A_leader_reports_to_one_of_three_voters(string group, string commands) =>
        Assert.Contains(SentForForwardedWrite(group, commands), static message => message is DurabilityReport);

    [Theory]
    [InlineData("3 library=4 incarnations=on", "")]
    [InlineData("3 library=3 reports=on incarnations=on", "")]
    [InlineData("3 library=4 reports=on", "")]
    [InlineData($"3 {Enabled} raises=off", "")]
    [InlineData($"3 {Enabled} leases=on", "tick 2 count=10; tick 3 count=10; drop; elect 1; settle")]
    [InlineData($"3 {Enabled} witness=3", "")]
    [InlineData($"2 {Enabled}", "")]
    [InlineData($"5 {Enabled}", "")]
    [InlineData($"4 {Enabled}", "change 1 l2; settle")]
    [InlineData($"4 {Enabled}", "change 1 r4; drop")]
    [InlineData($"4 {Enabled}", "cut 3; change 1 r4; settle")]
    [InlineData($"3 {Enabled}", "cut 3; propose 1 x; settle; tick 1 count=2; settle")]
    [InlineData($"3 {Enabled}", "unreachable 1 3")]
    public void Every_other_write_waits_for_the_leaders_commit(string group, string commands) =>
        Assert.DoesNotContain(SentForForwardedWrite(group, commands), static message => message is DurabilityReport);

    [Theory]
    [InlineData($"3 {Enabled}", true)]
    [InlineData($"3 {Enabled} raises=off", false)]
    [InlineData("3 library=4 incarnations=on", false)]
    public void A_follower_shows_its_durable_index_only_if_every_leader_can_read_it(string group, bool isShown)
    {
        RaftTraceWorld world = Run(group, "tick 1; deliver to=2");

        Assert.Equal(isShown, world.InFlight.OfType<HeartbeatResponse>().Single().Durable is not null);
    }

    private static List<Message> SentForForwardedWrite(string group, string commands)
    {
        List<Message> sent = Run(group, $"{commands}; propose 2 a; deliver kind=ProposeRequest").InFlight;
        Assert.Contains(sent, static message => message is ProposeResponse { Results.Span: [{ Status: ProposeStatus.Appended }] });
        return sent;
    }

    private static RaftTraceWorld Run(string group, string commands)
    {
        RaftTraceWorld world = new(new TraceOutput(isOff: true));
        string script = $"nodes {group}; elect 1; settle; {commands}";
        foreach (string command in script.Split(';', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries))
            TraceRunner.Run(world, command);
        return world;
    }
}
