using RaftKv.Client;

namespace RaftKv.Released.Tests;

/// <summary>Two servers come back with empty directories while the third has the cluster, and runs this build or the last release.</summary>
[Long]
public sealed class ReleasedSurvivorTests : IAsyncDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly string[] _clientUrls = [ServerProcess.FreeUrl(), ServerProcess.FreeUrl(), ServerProcess.FreeUrl()];
    private readonly string[] _peerUrls = [ServerProcess.FreeUrl(), ServerProcess.FreeUrl(), ServerProcess.FreeUrl()];
    private readonly List<ServerProcess> _running = [];

    [Theory, Slow]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Empty_members_beside_a_survivor_advise_recovery_instead_of_bootstrapping(bool isReleased)
    {
        string former = isReleased ? Requires.Release() : ServerProcess.RaftKv;
        ServerProcess[] first = [.. Enumerable.Range(0, 3).Select(member => Begin(member, former))];
        await using RaftKvClient client = first[0].Connect();
        await Until.True(() => first.All(server => server.Log.Contains("ready to serve", StringComparison.Ordinal)), "all serve");
        await client.PutAsync("key", "value");
        int logLength = first[0].Log.Length;
        foreach (int member in (int[])[1, 2])
        {
            await EndAsync(first[member]);
            Directory.Delete(Path.Combine(_folder.Path, $"m{member}"), recursive: true);
        }

        // A leader that has not stepped down yet may give an empty member a part of its log. SecondBootstrapTests covers that in virtual time.
        await Until.True(() => first[0].Log.IndexOf("has no leader", logLength, StringComparison.Ordinal) >= 0, "the survivor has no leader");
        ServerProcess[] empty = [Begin(1, ServerProcess.RaftKv), Begin(2, ServerProcess.RaftKv)];

        await Until.True(() => empty.All(server => server.Log.Contains("--force-new-cluster", StringComparison.Ordinal)), "both name the way");
        await EndAsync(first[0]);
        ServerProcess recovered = Begin(0, ServerProcess.RaftKv, "--force-new-cluster");
        await Until.True(() => recovered.Log.Contains("ready to serve", StringComparison.Ordinal), "the survivor serves alone");
        Assert.Equal("value", (await client.GetAsync("key"))?.ValueText);
        Assert.All(empty, server => Assert.DoesNotContain("is Leader", server.Log, StringComparison.Ordinal));
    }

    public async ValueTask DisposeAsync()
    {
        foreach (ServerProcess server in _running)
        {
            TestContext.Current.TestOutputHelper?.WriteLine(server.Log);
            await server.DisposeAsync();
        }

        _folder.Dispose();
    }

    private ServerProcess Begin(int member, string program, params string[] flags)
    {
        string cluster = string.Join(',', _peerUrls.Select((url, at) => $"m{at}={url}"));
        _running.Add(ServerProcess.Begin(
            program, Path.Combine(_folder.Path, $"m{member}"), _clientUrls[member],
            [
                $"--name=m{member}", $"--listen-peer-urls={_peerUrls[member]}", $"--initial-advertise-peer-urls={_peerUrls[member]}",
                $"--initial-cluster={cluster}", .. flags,
            ]));
        return _running[^1];
    }

    private async Task EndAsync(ServerProcess server)
    {
        _running.Remove(server);
        await server.DisposeAsync();
    }
}
