using System.Globalization;
using System.Net;
using System.Text.Json.Nodes;
using RaftKv.Client;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Released.Tests;

/// <summary>Source: docs/operating/upgrading.md. Servers of 0.7 whose sessions differ only in their padding are upgraded under the alarm.</summary>
public sealed class FalseAlarmUpgradeTests : IAsyncDisposable
{
    private const byte SessionBlobKind = 3;

    // One slice of keys, and one of blobs.
    private const int SlicesPerPass = 2;

    private static readonly int[] Members = [0, 1, 2];

    private readonly TemporaryFolder _folder = new();
    private readonly string[] _clientUrls = [.. Members.Select(static _ => ServerProcess.FreeUrl())];
    private readonly string[] _peerUrls = [.. Members.Select(static _ => ServerProcess.FreeUrl())];
    private readonly ServerProcess?[] _servers = new ServerProcess?[Members.Length];
    private readonly HttpClient _http = new();

    [Fact, External]
    public async Task Servers_under_a_false_alarm_are_upgraded_one_by_one_and_then_disarmed()
    {
        await RaiseFalseAlarmAsync(Requires.Release("8a8ac4fc"));

        foreach (int member in Members)
        {
            await _servers[member]!.TerminateAsync();
            await StartAsync(member, ServerProcess.RaftKv);
        }
        await Until.True(() => _servers[0]!.Log.Contains("is active as of entry", StringComparison.Ordinal), "the new format is active");
        Assert.False(await IsReadyAsync(0));
        await Until.True(DisarmLastsAsync, "the alarm stays cleared");

        await using RaftKvClient client = _servers[2]!.Connect();
        Assert.Equal("before", (await client.PutAsync("key", "after", new PutOptions { ReturnPrevious = true })).Previous!.ValueText);
        Assert.All(_servers, static server => Assert.DoesNotContain("its state differs", server!.Log, StringComparison.Ordinal));
    }

    public async ValueTask DisposeAsync()
    {
        foreach (ServerProcess server in _servers.OfType<ServerProcess>())
            await server.DisposeAsync();
        _http.Dispose();
        _folder.Dispose();
    }

    private async Task RaiseFalseAlarmAsync(string release)
    {
        await Task.WhenAll(Members.Select(member => StartAsync(member, release)));
        await using (RaftKvClient client = _servers[0]!.Connect())
            await client.PutAsync("key", "before");
        // The probe makes a linearizable read, so each member has applied the put afterwards.
        await Task.WhenAll(Members.Select(member => Until.True(() => IsReadyAsync(member), $"member {member} is ready")));
        await Task.WhenAll(_servers.Select(static server => server!.TerminateAsync()));
        Array.ForEach(Members, PadSessions);
        await Task.WhenAll(Members.Select(member => StartAsync(member, release)));
        await Until.True(async () => !await IsReadyAsync(0, "/data_corruption"), "the alarm is raised");
    }

    // With real outages, it would depend on timing whether the first member is rebuilt before the second one differs.
    private void PadSessions(int member)
    {
        string file = Directory.GetFiles(Path.Combine(_folder.Path, $"m{member}"), "store.db", SearchOption.AllDirectories).Single();
        using IStorageDirectory directory = OsDirectory.Open(Path.GetDirectoryName(file)!);
        using MvccStore store = MvccStore.Open(directory, new MvccOptions());
        using (MvccWriteTransaction batch = store.BeginWrite())
        {
            IReadOnlyList<NamedBlob> blocks = batch.ListBlobs([SessionBlobKind], [], int.MaxValue);
            Assert.NotEmpty(blocks);
            foreach (NamedBlob block in blocks)
                batch.PutBlob(block.Name.Span, [.. block.Value.Span, .. new byte[member]]);
            batch.Commit(store.Applied);
        }
        store.Checkpoint();
    }

    // After any entry, the leader appends the slices of a pass. It raises the alarm again until a whole pass has found no difference.
    private async Task<bool> DisarmLastsAsync()
    {
        await ServerProcess.RunAsync("disarm", $"--endpoints={_clientUrls[0]}");
        long indexBefore = await AppliedIndexAsync();
        await using (RaftKvClient client = _servers[0]!.Connect())
            await client.DeleteAsync("absent");
        // The client has appended two entries: its session and the deletion.
        await Until.True(async () => await AppliedIndexAsync() >= indexBefore + 2 + SlicesPerPass, "a pass has been compared");
        return await IsReadyAsync(0);
    }

    private async Task<long> AppliedIndexAsync()
    {
        using StringContent request = new("{}");
        using HttpResponseMessage response = await _http.PostAsync(new Uri($"{_clientUrls[0]}/v3/maintenance/status"), request);
        return long.Parse(JsonNode.Parse(await response.Content.ReadAsStringAsync())!["raftAppliedIndex"]!.ToString(), CultureInfo.InvariantCulture);
    }

    private async Task<bool> IsReadyAsync(int member, string checks = "")
    {
        using HttpResponseMessage response = await _http.GetAsync(new Uri($"{_clientUrls[member]}/readyz{checks}"));
        return response.StatusCode == HttpStatusCode.OK;
    }

    private async Task StartAsync(int member, string program)
    {
        if (Interlocked.Exchange(ref _servers[member], null) is { } before)
            await before.DisposeAsync();
        string cluster = string.Join(',', _peerUrls.Select(static (url, at) => $"m{at}={url}"));
        _servers[member] = await ServerProcess.StartAsync(
            program, Path.Combine(_folder.Path, $"m{member}"), _clientUrls[member], $"--name=m{member}", $"--listen-peer-urls={_peerUrls[member]}",
            $"--initial-advertise-peer-urls={_peerUrls[member]}", $"--initial-cluster={cluster}");
        await Until.True(() => IsReadyAsync(member, "?exclude=data_corruption"), $"member {member} has caught up");
    }
}
