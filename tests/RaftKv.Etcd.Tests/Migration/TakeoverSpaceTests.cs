using System.Text;
using System.Text.Json.Nodes;
using RaftKv.EtcdFiles;
using RaftKv.EtcdFiles.Bolt;
using RaftKv.EtcdFiles.Members;
using RaftKv.EtcdFiles.Snapshots;

namespace RaftKv.Etcd.Tests;

/// <summary>The size of a store after a takeover, its quota, and <c>--activate-formats=false</c>, which keeps the larger format.</summary>
public sealed class TakeoverSpaceTests : IDisposable
{
    private const int Keys = 2000;
    private const int ValueBytes = 1000;
    private const string HoldsBack = "--activate-formats=false";

    private readonly TemporaryFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task An_etcd_at_90_percent_of_its_quota_accepts_puts_after_the_takeover_and_has_the_predicted_size()
    {
        Seat seat = Prepare("a")[0];
        string quota = $"--quota-backend-bytes={new FileInfo(Path.Combine(seat.DataDirectory, "member", "snap", "db")).Length * 10 / 9}";
        JsonNode check = JsonNode.Parse(await Tool.SucceedAsync("check-etcd", $"--data-dir={seat.DataDirectory}", quota, "-o", "json"))!;

        await using ServerRun run = await ServerRun.Here([.. seat.Flags(), quota]).ServesAsync();

        Assert.Null((await seat.PutAsync("after", ValueBytes))["code"]);
        Assert.InRange(await UsedBytesAsync(seat) / (double)check["store bytes"]!, 0.98, 1.02);
    }

    [Long]
    [Theory]
    [InlineData(1_500_000, "--activate-formats=true")]
    [InlineData(4_000_000, HoldsBack)]
    public async Task A_takeover_that_would_exceed_the_quota_is_refused_by_the_check_and_the_server_and_changes_nothing(int quota, string format)
    {
        Seat seat = Prepare("a")[0];
        string[] flags = [$"--quota-backend-bytes={quota}", format];
        string[] Listing() => [.. new DirectoryInfo(seat.DataDirectory).EnumerateFiles("*", SearchOption.AllDirectories)
            .Select(file => $"{file.FullName} {file.LastWriteTimeUtc:O}").Order(StringComparer.Ordinal)];
        string[] before = Listing();

        (int exitCode, string output) = await Tool.RunAsync(["check-etcd", $"--data-dir={seat.DataDirectory}", .. flags]);
        await using ServerRun run = ServerRun.Here([.. seat.Flags(), .. flags]);

        Assert.Equal((1, 1), (exitCode, await run.SettleAsync()));
        Assert.All([output, run.Log], text => Assert.Contains($"but the quota is {quota} bytes", text, StringComparison.Ordinal));
        Assert.Equal(before, Listing());
    }

    [Long]
    [Fact]
    public async Task A_server_that_holds_formats_back_converts_its_store_only_after_a_restart_without_the_flag()
    {
        Seat seat = Prepare("a")[0];
        for (int start = 0; start < 2; start++)
        {
            await using ServerRun held = await ServerRun.Here([.. seat.Flags(), HoldsBack]).ServesAsync();
            Assert.Null((await seat.PutAsync("held"))["code"]);
            Assert.InRange(await UsedBytesAsync(seat), 4 * Keys * ValueBytes, long.MaxValue);
        }

        await using ServerRun run = await ServerRun.Here(seat.Flags()).ServesAsync();

        await Until.True(
            async () => (await seat.PutAsync("free"))["code"] is null && await UsedBytesAsync(seat) < 1.5 * Keys * ValueBytes, "the store is packed");
    }

    [Fact, Long]
    public async Task An_erasure_on_a_server_that_holds_formats_back_is_refused_with_advice()
    {
        Seat seat = Prepare("a")[0];
        await using ServerRun held = await ServerRun.Here([.. seat.Flags(), HoldsBack]).ServesAsync();

        (int exitCode, string output) = await Tool.RunAsync("erase", "--yes", $"--endpoints={seat.ClientUrl}");

        Assert.Equal(1, exitCode);
        Assert.Contains($"restart them without {HoldsBack}", output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_new_cluster_that_holds_formats_back_still_has_leases()
    {
        Seat seat = new(_folder.Path, "a");

        await using ServerRun run = await ServerRun.Here([.. seat.Flags(), HoldsBack]).ServesAsync();

        Assert.NotNull((await seat.SucceedAsync("lease/grant", """{"TTL":60}"""))["ID"]);
    }

    [Fact, Long, Slow]
    public async Task A_takeover_that_holds_formats_back_works_together_with_a_member_of_the_last_release()
    {
        string released = Requires.Release();
        Seat[] seats = Prepare("new", "old");

        await using ServerRun today = ServerRun.Here([.. seats[0].Flags(seats), HoldsBack]);
        await using ServerRun former = ServerRun.Apart(["dotnet", released, "serve", .. seats[1].Flags(seats), HoldsBack], _folder.Path);
        await Task.WhenAll(today.ServesAsync(), former.ServesAsync());

        foreach (Seat seat in seats)
            Assert.Null((await seat.PutAsync(seat.Name, ValueBytes))["code"]);
        const string CountAll = """{"key":"AA==","range_end":"AA==","count_only":true}""";
        foreach (Seat seat in seats)
            Assert.Equal($"{Keys + 2}", (string?)(await seat.SucceedAsync("kv/range", CountAll))["count"]);
    }

    private static async Task<long> UsedBytesAsync(Seat seat) =>
        long.Parse((string)(await seat.SucceedAsync("maintenance/status"))["dbSizeInUse"]!, null);

    // Writes the directories of an etcd cluster.
    private Seat[] Prepare(params string[] names)
    {
        Seat[] seats = [.. names.Select(name => new Seat(_folder.Path, name))];
        EtcdMemberInfo[] members =
            [.. seats.Select((seat, at) => new EtcdMemberInfo { Id = (ulong)at + 2, Name = seat.Name, PeerUrls = [seat.PeerUrl] })];
        foreach ((Seat seat, EtcdMemberInfo member) in seats.Zip(members))
            EtcdDirectoryWriter.Write(seat.DataDirectory, 1, member.Id, members, new RandomValues());
        return seats;
    }

    private sealed class RandomValues : IEtcdContent
    {
        public IReadOnlyDictionary<string, byte[]> Meta { get; } = new Dictionary<string, byte[]>();

        public void Write(string bucket, BoltWriter writer)
        {
            if (bucket != EtcdDatabase.Keys)
                return;
            KeyWriter versions = new(writer);
            Random random = new(1);
            byte[] value = new byte[ValueBytes];
            for (int key = 0; key < Keys; key++)
            {
                random.NextBytes(value);
                versions.Put((key + 2, 0), Encoding.ASCII.GetBytes($"key/{key}"), value, key + 2, 1, 0);
            }
        }
    }
}
