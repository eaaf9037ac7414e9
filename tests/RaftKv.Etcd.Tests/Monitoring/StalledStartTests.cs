using System.Text.Json.Nodes;
using Grpc.Core;
using Grpc.Net.Client;

namespace RaftKv.Etcd.Tests;

/// <summary>A server that has not caught up with a leader since its start serves no calls, but its operator can learn why.</summary>
public sealed class StalledStartTests
{
    [Fact, Long, Slow]
    public async Task The_doctor_examines_a_server_that_has_had_no_quorum_since_its_start()
    {
        using TemporaryFolder folder = new();
        Seat[] three = [new(folder.Path, "a"), new(folder.Path, "b"), new(folder.Path, "c")];
        await using ServerRun alone = ServerRun.Here(three[0].Flags(three));
        await alone.ReportsAsync("now serving");

        JsonNode finding = await FindCriticalAsync(three[0], "quorum");

        Assert.Contains("1 of 3 voters are reachable", (string?)finding["text"], StringComparison.Ordinal);
    }

    [Fact, Long]
    public async Task A_server_that_cannot_know_whether_authentication_is_on_hides_the_details_of_members_with_newer_data()
    {
        using TemporaryFolder folder = new();
        Seat[] three = [new(folder.Path, "a"), new(folder.Path, "b"), new(folder.Path, "c")];
        await using (ServerRun a = ServerRun.Here(three[0].Flags(three)), b = ServerRun.Here(three[1].Flags(three)))
            await Task.WhenAll(a.ServesAsync(), b.ServesAsync());
        Directory.Delete(three[1].DataDirectory, recursive: true);
        await using ServerRun survivor = ServerRun.Here(three[0].Flags(three)), emptied = ServerRun.Here(three[1].Flags(three));
        await Task.WhenAll(survivor.ReportsAsync("now serving"), emptied.ReportsAsync("now serving"));

        JsonNode? newer = null;
        await Until.True(
            async () => (newer = JsonNode.Parse((string)(await three[1].SucceedAsync("raftkv/facts"))["json"]!)!["answers"]!.AsArray()
                .FirstOrDefault(static facts => (long)facts!["applied"]! > 0)) is not null,
            "the survivor has responded");

        Assert.Equal(("", 0), ((string?)newer!["host"], (long)newer["storeBytes"]!));
    }

    [Fact, External]
    public async Task A_server_that_cannot_write_its_log_fails_calls_with_the_cause_and_serves_once_it_has_space()
    {
        using SmallFileSystem disk = new(megabytes: 600, isXfs: true);
        Seat seat = new(disk.Path, "a");
        await using (await ServerRun.Here(seat.Flags()).ServesAsync())
            await seat.PutAsync("key");
        SmallFileSystem.Reflink(seat.DataDirectory, Path.Combine(disk.Path, "copy"));
        string filler = disk.Fill();
        await using ServerRun server = ServerRun.Here(seat.Flags());
        await server.ReportsAsync("now serving");

        JsonNode refusal = await seat.CallAsync("maintenance/status");
        using GrpcChannel channel = GrpcChannel.ForAddress(seat.ClientUrl);
        RpcException grpcRefusal = await Assert.ThrowsAsync<RpcException>(
            () => new Wire.Maintenance.MaintenanceClient(channel).StatusAsync(new Wire.StatusRequest()).ResponseAsync);

        Assert.All(
            [(string?)refusal["message"], grpcRefusal.Status.Detail],
            static message => Assert.Contains("no space for the log", message, StringComparison.Ordinal));
        Assert.Contains("reflink", (string?)(await FindCriticalAsync(seat, "space"))["nextStep"], StringComparison.Ordinal);
        File.Delete(filler);
        await server.ServesAsync();
        Assert.Null((await seat.SucceedAsync("maintenance/alarm"))["alarms"]);
    }

    private static async Task<JsonNode> FindCriticalAsync(Seat seat, string check)
    {
        (int exitCode, string output) = await Tool.RunAsync("doctor", "-o", "json", $"--endpoints={seat.ClientUrl}");
        Assert.True(exitCode == 4, output);
        return JsonNode.Parse(output)!["findings"]!.AsArray().Single(finding => (string?)finding!["check"] == check)!;
    }
}
