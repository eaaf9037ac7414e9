using System.Diagnostics;
using RaftKv.Cli.Tests.Support;

namespace RaftKv.Cli.Tests.Keys;

/// <summary><c>raftkv put</c> with expiring keys and conditions.</summary>
public sealed class PutCommandTests
{
    [Theory, Slow]
    [InlineData(OperatedCluster.Application)]
    [InlineData(OperatedCluster.Server)]
    [InlineData(OperatedCluster.Etcd, Traits = ["Category", "External"])]
    [InlineData(OperatedCluster.LastReleasedServer, Traits = ["Category", "External"])]
    public async Task A_put_keeps_the_expiry_unless_it_is_told_otherwise(string kind)
    {
        await using OperatedCluster cluster = await OperatedCluster.StartAsync(kind);
        await cluster.Store.PutAsync("k", "1", new PutOptions { TimeToLive = TimeSpan.FromHours(1) });
        long lease = (await cluster.Store.GetAsync("k"))!.Lease;

        await cluster.RunAsync(0, "put", "k", "2");
        Assert.Equal(("2", lease), await ReadAsync(cluster));

        // A transaction with the value in both of its branches would exceed the limit of a request.
        await cluster.RunAsync(0, "put", "k", "--file", cluster.WriteFile(new byte[1_400_000]));
        Assert.Equal(lease, (await ReadAsync(cluster)).Lease);

        await cluster.RunAsync(0, "put", "k", "3", "--ttl", "10h");
        Assert.InRange((await cluster.Store.Leases.GetAsync((await ReadAsync(cluster)).Lease))!.TimeToLive.TotalHours, 10, 10.1);

        await cluster.RunAsync(0, "put", "k", "4", "--permanent");
        await cluster.RunAsync(0, "put", "k", "5");
        Assert.Equal(("5", 0L), await ReadAsync(cluster));
    }

    [Theory]
    [InlineData(OperatedCluster.Application)]
    [InlineData(OperatedCluster.Server)]
    [InlineData(OperatedCluster.Etcd, Traits = ["Category", "External"])]
    public async Task A_put_with_a_revision_writes_only_if_the_key_is_unchanged(string kind)
    {
        await using OperatedCluster cluster = await OperatedCluster.StartAsync(kind);

        Assert.Equal("Nothing was written, because the key does not exist.", await cluster.RunAsync(1, "put", "k", "0", "--if-revision=1"));
        Assert.Equal("Put at revision 2.", await cluster.RunAsync(0, "put", "k", "1", "--if-revision=0", "--ttl=1h"));
        long lease = (await ReadAsync(cluster)).Lease;
        foreach (string[] options in (string[][])[["--if-revision=0"], ["--if-revision=1"], ["--if-revision=3", "--permanent"]])
            Assert.Contains("last written at revision 2", await cluster.RunAsync(1, ["put", "k", "2", .. options]), StringComparison.Ordinal);
        Assert.Equal(("1", lease), await ReadAsync(cluster));

        await cluster.RunAsync(0, "put", "k", "3", "--if-revision=2");
        Assert.Equal(("3", lease), await ReadAsync(cluster));
        Assert.NotEqual(0, lease);
    }

    [Theory]
    [InlineData("--ttl=0", "--ttl must be positive")]
    [InlineData("--ttl=-5", "--ttl must be positive")]
    [InlineData("--ttl=soon", "--ttl is 'soon'")]
    [InlineData("--ttl=5 --permanent", "either --ttl or --permanent")]
    [InlineData("--if-revision=-1", "--if-revision must be")]
    public async Task Options_that_make_no_sense_are_refused(string options, string said)
    {
        (int exitCode, string output) = await Tool.RunAsync(["put", "k", "v", "--peers=127.0.0.1:1", .. options.Split(' ')]);

        Assert.Contains(said, output, StringComparison.Ordinal);
        Assert.Equal(2, exitCode);
    }

    [Fact, External, Slow]
    public async Task A_member_of_the_last_release_accepts_puts_and_imports()
    {
        string program = Path.Combine(Path.GetDirectoryName(Requires.Release())!, "..", "application", "RaftKv.PeersApp.dll");
        using TemporaryFolder folder = new();
        string address = $"127.0.0.1:{TestServer.FreePort()}";
        string[] settings =
        [
            "--urls=http://127.0.0.1:0", $"--RaftKv:Peers={address}", $"--RaftKv:Listen={address}", "--RaftKv:Voters=1",
            $"--RaftKv:SharedSecret={EmbeddedMembers.Secret}", $"--RaftKv:DataDirectory={Path.Combine(folder.Path, "data")}",
        ];
        string file = Path.Combine(folder.Path, "keys.json");
        await File.WriteAllTextAsync(file, """{"keys":[{"key":"k","value":"v"}]}""");
        string[] member = [$"--peers={address}", $"--secret={EmbeddedMembers.Secret}"];
        using ServerLog log = new();
        using Process application = Programs.Launch(new ProcessStartInfo("dotnet", [program, .. settings]) { WorkingDirectory = folder.Path }, log);
        try
        {
            await Until.True(async () => application.HasExited || (await Tool.RunAsync(["list", .. member])).ExitCode == 0, "the member serves");
            Assert.False(application.HasExited, log.ToString());

            await Tool.SucceedAsync(["import", file, .. member]);
            await Tool.SucceedAsync(["put", "expiring", "later", "--ttl=600", .. member]);

            Assert.Equal("v", (await Tool.SucceedAsync(["get", "k", .. member])).Trim());
            Assert.Equal("later", (await Tool.SucceedAsync(["get", "expiring", .. member])).Trim());
        }
        finally
        {
            application.Kill();
            await application.WaitForExitAsync();
        }
    }

    [Fact, External]
    public async Task The_tool_of_the_last_release_keeps_an_expiry_on_a_member_of_this_one()
    {
        string tool = Requires.Release();
        await using OperatedCluster cluster = await OperatedCluster.StartAsync(OperatedCluster.Application);
        await cluster.Store.PutAsync("k", "1", new PutOptions { TimeToLive = TimeSpan.FromHours(1) });
        long lease = (await ReadAsync(cluster)).Lease;

        await Programs.RunAsync(
            "dotnet", "", tool, "put", "k", "2", $"--peers={cluster.Variables["RAFTKV_PEERS"]}", $"--secret={EmbeddedMembers.Secret}");

        Assert.Equal(("2", lease), await ReadAsync(cluster));
    }

    private static async Task<(string Value, long Lease)> ReadAsync(OperatedCluster cluster) =>
        await cluster.Store.GetAsync("k") is { } pair ? (pair.ValueText, pair.Lease) : default;
}
