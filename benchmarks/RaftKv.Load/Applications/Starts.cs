using System.Diagnostics;
using System.Globalization;

namespace RaftKv.Load.Applications;

/// <summary>How long an application with its store takes from its start to the first answer that it reads there, after it was killed.</summary>
internal sealed class Starts : IMeasurement
{
    private const int Rounds = 9;
    private const double MillisMax = 100;

    private static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(4);

    public string Name => "starts";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        string program = options.Shop ?? throw new ArgumentException("Name samples/Orders, published as a native program, by --shop.");
        await StartAsync(program, directory, "\"stock\":[{");
        List<double> millis = [];
        for (int round = 0; round < Rounds; round++)
            millis.Add(await StartAsync(program, directory, "\"stock\":[{"));
        millis.Sort();
        return
        [
            Figure.Below($"from the start to the first answer, median of {Rounds}", millis[Rounds / 2], MillisMax, "ms"),
            Figure.Below("the longest of them", millis[^1], MillisMax, "ms"),
        ];
    }

    // The stock is in the store: the first time its job has to fill the shelves.
    private static async Task<double> StartAsync(string program, string directory, string expected)
    {
        int[] ports = Loopback.FreePorts(2);
        (int port, int peer) = (ports[0], ports[1]);
        string[] settings =
        [
            "--RaftKv:NodeId=1", string.Create(CultureInfo.InvariantCulture, $"--RaftKv:Members=1=127.0.0.1:{peer}"),
            string.Create(CultureInfo.InvariantCulture, $"--Port={port}"), $"--RaftKv:DataDirectory={directory}/data",
        ];
        using HttpClient client = new() { BaseAddress = new Uri(string.Create(CultureInfo.InvariantCulture, $"http://127.0.0.1:{port}")) };
        long start = Stopwatch.GetTimestamp();
        using ServerProcess shop = new([program, .. settings], $"{client.BaseAddress}");
        shop.Start();
        while (Stopwatch.GetElapsedTime(start) < WaitLimit)
        {
            if (await TryReadAsync(client) is { } response && response.Contains(expected, StringComparison.Ordinal))
                return Stopwatch.GetElapsedTime(start).TotalMilliseconds;
            shop.ThrowIfEnded();
            await Task.Delay(Pause);
        }
        throw new TimeoutException($"{program} did not answer.");
    }

    private static async Task<string?> TryReadAsync(HttpClient client)
    {
        try
        {
            return await client.GetStringAsync(new Uri("shop", UriKind.Relative));
        }
        catch (HttpRequestException)
        {
            // It does not listen yet, or its store is not open.
            return null;
        }
    }
}
