using System.Diagnostics;
using System.Globalization;
using System.Text.Json;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using RaftKv.Hosting;
using RaftKv.Transactions;
using RaftKv.WebConsole;

namespace RaftKv.Load.Applications;

/// <summary>What the console's page asks for, of a store with a million keys.</summary>
internal sealed class ConsolePages : IMeasurement
{
    private const int Keys = 1_000_000;
    private const int KeysPerPut = 100;
    private const int PutsAtATime = 8;
    private const int Versions = 50;
    private const int Rounds = 9;
    private const double MillisMax = 100;

    private static readonly string Value = new('x', 256);

    public string Name => "console";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        WebApplicationBuilder builder = WebApplication.CreateBuilder(new WebApplicationOptions { ContentRootPath = directory });
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        builder.AddRaftKv(options =>
            (options.DataDirectory, options.Voters, options.RequestTimeout) = (directory, 1, TimeSpan.FromMinutes(1)));
        await using WebApplication app = builder.Build();
        app.MapRaftKvConsole("/raftkv").AllowAnonymous();
        await app.StartAsync();
        await FillAsync(app.Services.GetRequiredService<IKeyValueStore>());
        using HttpClient client = new() { BaseAddress = new Uri(app.Urls.Single() + "/raftkv/api/") };
        Figure[] figures =
        [
            await MeasureAsync(client, "the first page of keys", "keys"),
            await MeasureAsync(client, "a page by prefix", "keys?prefix=user/05"),
            await MeasureAsync(client, "a search for what only the last key has", "keys?find=999999"),
            await MeasureAsync(client, "a page of a key's history", "history?key=user/0500000"),
            await MeasureAsync(client, "the members", "status"),
        ];
        await app.StopAsync();
        return figures;
    }

    private static async Task FillAsync(IKeyValueStore store)
    {
        int next = 0;
        await Task.WhenAll(Enumerable.Range(0, PutsAtATime).Select(_ => Task.Run(async () =>
        {
            for (int first = Interlocked.Add(ref next, KeysPerPut); first <= Keys; first = Interlocked.Add(ref next, KeysPerPut))
            {
                await store.TransactAsync(Transaction.Always(
                    [.. Enumerable.Range(first - KeysPerPut, KeysPerPut).Select(static number => Operation.Put(Key(number), Value))]));
            }
        })));
        for (int version = 0; version < Versions; version++)
            await store.PutAsync(Key(Keys / 2), Value);
    }

    private static string Key(int number) => string.Create(CultureInfo.InvariantCulture, $"user/{number:0000000}");

    // The median, each time all that the page asks for until it has what it shows.
    private static async Task<Figure> MeasureAsync(HttpClient client, string what, string path)
    {
        List<double> millis = [];
        for (int round = 0; round < Rounds; round++)
        {
            long start = Stopwatch.GetTimestamp();
            string? next = "";
            while (next is not null)
            {
                string rest = next.Length > 0 ? $"&afterId={next}" : "";
                using JsonDocument response = JsonDocument.Parse(await client.GetByteArrayAsync(path + rest));
                bool hasFound = !response.RootElement.TryGetProperty("items", out JsonElement items) || items.GetArrayLength() > 0;
                next = !hasFound && response.RootElement.TryGetProperty("next", out JsonElement after) ? after.GetString() : null;
            }
            millis.Add(Stopwatch.GetElapsedTime(start).TotalMilliseconds);
        }
        return Figure.Below($"the console with {Keys:N0} keys: {what}", millis.Order().ElementAt(Rounds / 2), MillisMax, "ms");
    }
}
