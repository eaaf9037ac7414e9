using System.Diagnostics;
using System.Net;
using System.Net.Http.Json;
using System.Net.Sockets;

namespace RaftKv.Tests.Network;

/// <summary>
/// Source: docs/reference/limits.md, "Overload" and "A leader with slow links". Three members have equal uplinks, each behind a router with a queue.
/// </summary>
/// <remarks>Each test takes up to three minutes, and prints its figures.</remarks>
[Long]
public sealed class FullUplinkTests : IDisposable
{
    private const int Megabit = 125_000;
    private const int UploadBytesPerSecond = 20 * Megabit;
    private const int UploadPort = 9000;

    private static readonly TimeSpan RouterQueue = TimeSpan.FromMilliseconds(300);

    private readonly TestNetwork _network = TestNetwork.Create();
    private readonly Dictionary<TestHost, TestHost> _routers = [];
    private readonly List<(Pod Pod, TimeSpan Since)> _leaders = [];
    private readonly Stopwatch _clock = new();
    private Pod[] _pods = [];
    private Socket? _uploadListener;

    [Theory(Explicit = true), InlineData(50), InlineData(200)]
    public async Task A_backup_that_fills_the_uplink_is_saved_with_at_most_one_change_of_leader(int megabytes)
    {
        long revision = await StartBackupAsync(megabytes);

        await Until.True(async () => await WatchLeaderAsync() > 1 || await CallAsync<long>(_pods[0], "/backup") >= revision, "the backup is saved");

        ReportLeaders($"{megabytes} MiB");
        Assert.True(_leaders.Count <= 2, string.Join("\n\n", _pods.Select(static pod => pod.Process.Log)));
    }

    // The router's buffer keeps its size, so its queue becomes five times as long.
    [Fact(Explicit = true)]
    public async Task A_successor_that_uploads_a_backup_hands_over_when_its_own_link_narrows()
    {
        await StartBackupAsync(megabytes: 50);
        await Until.True(async () => await WatchLeaderAsync() > 0, "the first leader hands over");
        await Until.True(async () => await WatchLeaderAsync() > 1 || _clock.Elapsed - _leaders[1].Since > TimeSpan.FromSeconds(8), "it uploads");
        Assert.Equal(2, _leaders.Count);

        _routers[_leaders[1].Pod.Host].LimitUplink(UploadBytesPerSecond / 5, 5 * RouterQueue);
        await Until.True(async () => await WatchLeaderAsync() > 1, "the successor hands over");

        ReportLeaders("narrowed successor");
    }

    // The leader's uplink carries each value twice. The manual allows two minutes for the writes that were in flight at the fall.
    [Fact(Explicit = true)]
    public async Task Half_of_the_capacity_is_acknowledged_after_all_uplinks_have_fallen_to_a_tenth_of_the_load()
    {
        const int valueBytes = 16_000, narrowedAt = 5, drainEndMax = narrowedAt + 120, seconds = drainEndMax + 30;
        await StartPodsAsync();
        await Task.WhenAll(_pods.Select(static pod => pod.PutAsync("first", "1")));
        string path = $"/steady?valueBytes={valueBytes}&perSecond={10 * Megabit / valueBytes / _pods.Length}&seconds={seconds}";
        Task<int[][]> load = Task.WhenAll(_pods.Select(pod => CallAsync<int[]>(pod, path)));
        await Task.Delay(TimeSpan.FromSeconds(narrowedAt), TimeProvider.System);

        LimitUplinks(Megabit);
        int[][] acknowledged = await load;

        double ShareOfCapacity(int from, int to) => 2.0 * valueBytes * acknowledged.Sum(counts => counts[from..to].Sum()) / (to - from) / Megabit;
        IEnumerable<string> shares = Enumerable.Sequence(narrowedAt, seconds - 10, 10).Select(from => $"{ShareOfCapacity(from, from + 10):0.00}");
        Report($"acknowledged part of the capacity in each 10 s after the fall: {string.Join(' ', shares)}");
        // Nothing is acknowledged during the drain. Afterward, the share of any ten seconds varies threefold, so all of them count.
        int drainEnd = 10 + Enumerable.Sequence(narrowedAt, seconds - 10, 10).LastOrDefault(from => ShareOfCapacity(from, from + 10) == 0);
        Assert.InRange(drainEnd, narrowedAt, drainEndMax);
        Assert.InRange(ShareOfCapacity(drainEnd, seconds), 0.5, 1.2);
    }

    public void Dispose()
    {
        _uploadListener?.Dispose();
        _network.Dispose();
    }

    private static void Report(string figures) => TestContext.Current.TestOutputHelper!.WriteLine($"FIGURES {figures}");

    private static async Task DiscardUploadsAsync(Socket listener)
    {
        while (true)
            _ = DiscardAsync(await listener.AcceptAsync());

        static async Task DiscardAsync(Socket socket)
        {
            await using NetworkStream upload = new(socket, ownsSocket: true);
            await upload.CopyToAsync(Stream.Null);
        }
    }

    private void ReportLeaders(string row) => Report(
        $"{row}: ended after {_clock.Elapsed.TotalSeconds:0} s; leaders since "
        + string.Join(", ", _leaders.Select(static leader => $"{leader.Since.TotalSeconds:0} s")));

    private async Task StartPodsAsync(params string[] arguments)
    {
        Deployment deployment = new(_network, "shop") { Arguments = arguments };
        TestHost[] hosts = deployment.AddHosts(3);
        foreach (TestHost host in hosts)
            host.SendThrough(_routers[host] = _network.AddHost($"{host.Name}-router"));
        _pods = await deployment.StartAsync(hosts);
    }

    // Backups fail until the server listens, so the first one that succeeds has all values. Returns their revision.
    private async Task<long> StartBackupAsync(int megabytes)
    {
        string folder = Directory.CreateDirectory(Path.Combine(_network.Folder, "backups")).FullName;
        await StartPodsAsync($"--BackupFolder={folder}", $"--BackupServer={new IPEndPoint(TestNetwork.OwnAddress, UploadPort)}");
        long revision = await CallAsync<long>(_pods[0], $"/fill?megabytes={megabytes}");
        await Task.WhenAll(_pods.Select(static pod => pod.PutAsync("filled", "1")));
        LimitUplinks(UploadBytesPerSecond);
        _ = DiscardUploadsAsync(_uploadListener = _network.Listen(UploadPort));
        _clock.Start();
        await WatchLeaderAsync();
        return revision;
    }

    private void LimitUplinks(int bytesPerSecond)
    {
        foreach (TestHost router in _routers.Values)
            router.LimitUplink(bytesPerSecond, RouterQueue);
    }

    // Returns how often the leader has changed so far.
    private async Task<int> WatchLeaderAsync()
    {
        PodStatus?[] statuses = await Task.WhenAll(_pods.Select(static pod => pod.StatusAsync()));
        int[] leaders = [.. Enumerable.Range(0, _pods.Length).Where(i => statuses[i] is { } status && status.Leader == status.Id)];
        if (leaders is [int leader] && _pods[leader] != _leaders.LastOrDefault().Pod)
            _leaders.Add((_pods[leader], _clock.Elapsed));
        return _leaders.Count - 1;
    }

    private async Task<T> CallAsync<T>(Pod pod, string path)
    {
        using HttpClient http = new(_network.NewHandler()) { Timeout = Until.WaitLimit };
        using HttpResponseMessage response = await http.PostAsync(pod.Url(path), content: null);
        return (await response.EnsureSuccessStatusCode().Content.ReadFromJsonAsync<T>())!;
    }
}
