using System.Net;
using System.Text.Json.Nodes;
using RaftKv.Coordination;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.WebConsole.Tests;

/// <summary>What operators see and do while one of three members is down.</summary>
public sealed class UnreachableMemberTests
{
    [Long]
    [Fact]
    public async Task A_lock_shows_the_member_that_holds_it_and_an_unreachable_member_cannot_be_made_leader()
    {
        string members = string.Join(',', FreePorts.Pick(3).Select((address, at) => $"{at + 1}={address}"));
        ConsoleHost[] hosts = await Task.WhenAll(Enumerable.Range(1, 2).Select(member => ConsoleHost.StartAsync(
            static options => options.AllowsWrites = true,
            new() { ["RaftKv:NodeId"] = $"{member}", ["RaftKv:Members"] = members, ["RaftKv:TickInterval"] = "00:00:00.05" })));
        await using ConsoleHost first = hosts[0];
        await using ConsoleHost second = hosts[1];
        await using LockHandle held = await second.Store.Locks.AcquireAsync("jobs/report", new LockOptions { TimeToLive = TimeSpan.FromHours(1) });
        JsonNode? instance = null;
        await Until.True(
            async () => (instance = (await first.GetAsync("api/locks"))["locks"]![0]!["contenders"]![0]!["instance"]) != null,
            "the holder is known");
        await Until.True(() => first.Store.Status.Health is { Absent.Count: 1 }, "member 3 is missed");

        JsonNode missed = (await first.GetAsync("api/status"))["members"]![2]!;
        (HttpStatusCode status, JsonNode response) = await first.PostAsync("api/transfer", new { member = "3" });

        Assert.Equal(("2", Environment.ProcessId), ((string?)instance!["member"], (int)instance["process"]!));
        Assert.Equal((false, false), ((bool)missed["isActive"]!, (bool)missed["mayLead"]!));
        Assert.Equal((HttpStatusCode.Conflict, "Member 3 is unreachable, so it cannot become the leader."), (status, (string?)response["error"]));
    }

    [Long]
    [Fact]
    public async Task A_removal_that_would_lose_the_quorum_is_rejected_unless_forced()
    {
        string members = string.Join(',', FreePorts.Pick(3).Select((address, at) => $"{at + 1}={address}"));
        ConsoleHost[] hosts = await Task.WhenAll(StartAsync(1), StartAsync(2));
        await using ConsoleHost first = hosts[0];
        await using ConsoleHost second = hosts[1];
        await first.Store.PutAsync("k", "v");

        (HttpStatusCode status, JsonNode response) = await first.PostAsync("api/remove", new { member = 2 });

        Assert.Equal((HttpStatusCode.Conflict, true), (status, (bool)response["mayBeForced"]!));
        Assert.Contains("unhealthy cluster: with member 3 unreachable", (string?)response["error"], StringComparison.Ordinal);
        await Until.True(
            async () => await first.GetAsync("api/status") is var shown && (int?)shown["failuresTolerated"] == 0
                && ((string?)shown["activity"])?.Contains("Unreachable voters (member 3)", StringComparison.Ordinal) == true,
            "the status says what is amiss");
        await first.Store.PutAsync("k", "w");
        Task forcing = first.PostAsync("api/remove", new { member = 2, force = true });
        await Until.True(() => hosts.Any(host => host.Store.Members.List().Count == 2), "the removal is in effect");
        await using ConsoleHost third = await StartAsync(3);
        await forcing;

        Task<ConsoleHost> StartAsync(int member) => ConsoleHost.StartAsync(
            static options => options.AllowsWrites = true,
            new() { ["RaftKv:NodeId"] = $"{member}", ["RaftKv:Members"] = members, ["RaftKv:TickInterval"] = "00:00:00.05" });
    }
}
