using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Net.Http.Json;
using System.Text.Json;
using System.Text.RegularExpressions;
using RaftKv.Client;
using RaftKv.Watch;

namespace RaftKv.Load.Applications;

/// <summary>
/// samples/Orders while its replicas are killed: how long orders wait for their invoice when the replica dies that writes them. A customer orders all
/// the time, at the front end.
/// </summary>
internal sealed partial class HandOver : IDisposable
{
    private const int HandOvers = 7;
    private const int KillsMax = 40;
    private const double SecondsMax = 2;

    private static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(30);

    private readonly ConcurrentDictionary<int, int> _processes = [];
    private readonly int[] _ports = Loopback.FreePorts(10);
    private readonly HttpClient _client = new() { Timeout = TimeSpan.FromSeconds(5) };
    private readonly Process _shop;
    private readonly Dictionary<string, int> _invoices = [];
    private long _token;
    private long _tokenSince;

    private HandOver(string directory)
    {
        string[] program =
            [Path.Combine(AppContext.BaseDirectory, "Orders.dll"), $"--Ports={string.Join(',', _ports)}", $"--Data={directory}"];
        _shop = Process.Start(new ProcessStartInfo("dotnet", program) { RedirectStandardInput = true, RedirectStandardOutput = true })!;
        _shop.OutputDataReceived += (_, line) =>
        {
            if (Started().Match(line.Data ?? "") is { Success: true } match)
                _processes[Number(match.Groups[1])] = Number(match.Groups[2]);
        };
        _shop.BeginOutputReadLine();
    }

    public void Dispose()
    {
        _shop.Kill(entireProcessTree: true);
        _shop.WaitForExit();
        _shop.Dispose();
        _client.Dispose();
    }

    private async Task<IReadOnlyList<Figure>> MeasureAsync()
    {
        // The replicas serve whoever speaks etcd's API, beside their own pages.
        await using RaftKvClient store = new(string.Join(',', _ports[7..].Select(static port => $"127.0.0.1:{port}")));
        using CancellationTokenSource over = new();
        using CancellationTokenSource watched = new();
        Task watching = WatchInvoicesAsync(store, watched.Token);
        Task<int> ordering = OrderAsync(over.Token);
        await UntilAsync(() => Volatile.Read(ref _token) != 0);

        List<double> seconds = [];
        for (int kill = 0; seconds.Count < HandOvers && kill < KillsMax; kill++)
        {
            int replica = kill % 3 + 1;
            int process = _processes[replica];
            long token = Volatile.Read(ref _token);
            long start = Stopwatch.GetTimestamp();
            using (Process victim = Process.GetProcessById(process))
                victim.Kill();
            await UntilAsync(() => _processes[replica] != process);
            await UntilAsync(async () => (await _client.GetAsync(new Uri($"http://127.0.0.1:{_ports[replica]}/ready"))).IsSuccessStatusCode);
            if (Volatile.Read(ref _token) != token)
                seconds.Add(Stopwatch.GetElapsedTime(start, Volatile.Read(ref _tokenSince)).TotalSeconds);
        }
        await over.CancelAsync();
        int sold = await ordering;
        await UntilAsync(() => Count() == sold);
        await watched.CancelAsync();
        await watching;
        seconds.Sort();
        return
        [
            Figure.Below($"median of {seconds.Count} hand-overs", seconds[seconds.Count / 2], SecondsMax, "s"),
            Figure.Below("the longest of them", seconds[^1], SecondsMax, "s"),
            new Figure($"invoices for {sold:N0} orders", $"{Count():N0}", "one each", _invoices.Values.All(static times => times == 1)),
        ];
    }

    private async Task WatchInvoicesAsync(RaftKvClient store, CancellationToken over)
    {
        try
        {
            await foreach (WatchBatch batch in store.WatchAsync(KeyRange.Prefix("invoices/"), new WatchOptions { FromRevision = 1 }, over))
            {
                foreach (WatchEvent change in batch.Events)
                    Note(change.Current!);
            }
        }
        catch (OperationCanceledException)
        {
            // All have come.
        }
    }

    private void Note(KeyValue pair)
    {
        using JsonDocument invoice = JsonDocument.Parse(pair.Value);
        long token = invoice.RootElement.GetProperty("fencingToken").GetInt64();
        if (token != _token)
        {
            Volatile.Write(ref _tokenSince, Stopwatch.GetTimestamp());
            Volatile.Write(ref _token, token);
        }
        lock (_invoices)
            _invoices[pair.KeyText] = _invoices.GetValueOrDefault(pair.KeyText) + 1;
    }

    // As customers do: with the same id until there is an answer.
    private async Task<int> OrderAsync(CancellationToken over)
    {
        int number = 0;
        Uri orders = new($"http://127.0.0.1:{_ports[0]}/orders");
        for (; !over.IsCancellationRequested; number++)
        {
            object order = new { id = string.Create(CultureInfo.InvariantCulture, $"order-{number}"), item = "tea", quantity = 1 };
            await UntilAsync(async () => (await _client.PostAsJsonAsync(orders, order, CancellationToken.None)).IsSuccessStatusCode);
            await Task.Delay(Pause, CancellationToken.None);
        }
        return number;
    }

    private int Count()
    {
        lock (_invoices)
            return _invoices.Count;
    }

    private static Task UntilAsync(Func<bool> isSo) => UntilAsync(() => Task.FromResult(isSo()));

    private static async Task UntilAsync(Func<Task<bool>> isSo)
    {
        using CancellationTokenSource timeout = new(WaitLimit);
        while (!await IsSoAsync())
            await Task.Delay(Pause, timeout.Token);

        async Task<bool> IsSoAsync()
        {
            try
            {
                return await isSo();
            }
            catch (Exception e) when (e is HttpRequestException or TaskCanceledException)
            {
                return false;
            }
        }
    }

    private static int Number(Group group) => int.Parse(group.ValueSpan, CultureInfo.InvariantCulture);

    [GeneratedRegex(@"^Replica (\d) is process (\d+),")]
    private static partial Regex Started();

    private sealed class Measurement : IMeasurement
    {
        public string Name => "orders";

        public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
        {
            using HandOver shop = new(directory);
            return await shop.MeasureAsync();
        }
    }
}
