using System.Diagnostics.Metrics;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Tests.Peers;

/// <summary>Source: docs/internals/members.md, who votes, and health: over real sockets.</summary>
public sealed class RolesTests
{
    [Fact]
    public async Task A_stopping_voter_hands_its_vote_to_a_learner_and_the_leader_logs_why()
    {
        await using Replicas replicas = new();
        await replicas.FoundAsync();
        KeyValueStore learner = await replicas.StartAsync("d", 4);
        await Until.True(() => learner.Status is { IsReady: true, Health.IsDegraded: false }, "the learner is ready");
        string leader = await replicas.LeaderAsync();
        string voter = replicas.Names.First(name => name != leader);
        NodeId stopped = replicas[voter].Status.NodeId;

        await replicas.StopAsync(voter);

        await Until.True(
            () => learner.Members.List() is { Count: 3 } members
                && members.All(member => member.Kind == MemberKind.Voter && member.NodeId != stopped),
            "the three that run vote");
        string reason = $"Member {stopped} hands its vote to member {learner.Status.NodeId}, because";
        await Until.True(() => replicas.Lines.Any(line => line.Contains(reason, StringComparison.Ordinal)), "the leader of that time logs why");
    }

    [Long]
    [Fact]
    public async Task Every_member_reports_the_number_of_failures_tolerated_in_its_metrics()
    {
        await using Replicas replicas = new() { ClusterId = "measured" };
        await replicas.FoundAsync();
        Dictionary<string, List<long>> measured = [];
        using MeterListener listener = new();
        listener.InstrumentPublished = static (instrument, listening) =>
        {
            if (instrument.IsObservable && instrument.Meter.Tags?.Any(static tag => tag.Value is "measured") == true)
                listening.EnableMeasurementEvents(instrument);
        };
        listener.SetMeasurementEventCallback<long>((instrument, value, _, _) =>
            measured[instrument.Name] = [.. measured.GetValueOrDefault(instrument.Name, []), value]);
        listener.Start();
        await Until.True(() => Shows("raftkv.failures.tolerated", 1, 1, 1) && Shows("raftkv.ready", 1, 1, 1), "one failure is borne");

        await replicas.StopAsync("c");

        await Until.True(() => Shows("raftkv.failures.tolerated", 0, 0) && Shows("raftkv.members.absent", 1, 1), "none is");
        Assert.True(Shows("raftkv.members.voters", 3, 3));

        bool Shows(string name, params long[] values)
        {
            measured.Clear();
            listener.RecordObservableInstruments();
            return measured.GetValueOrDefault(name, []).SequenceEqual(values);
        }
    }
}
