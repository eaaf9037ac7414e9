using System.Diagnostics;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using RaftKv.Hosting;
using RaftKv.Released;

namespace RaftKv.Load.Applications;

/// <summary>The time from starting three web applications with <c>Peers</c> until each has written, beside a release.</summary>
internal sealed class ClusterStarts : IMeasurement
{
    private const string Command = "as-starting-replica";
    private const int Replicas = 3;

    private static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(1);
    private static readonly Target Faster = Target.RatioAtMost(0.6);

    public string Name => "startup";

    /// <summary>If the arguments request a replica, runs it with the given folder's libraries until its input ends.</summary>
    public static async Task<bool> RunAsChildAsync(string[] args)
    {
        if (args is not [Command, var libraries, .. var settings])
            return false;
        await new LibraryContext(libraries).Call<Task>(typeof(ClusterStarts), nameof(RunReplicaAsync), [settings]);
        return true;
    }

    /// <summary>Runs an application, which has a store if there are settings, and prints a line when it has started and written.</summary>
    public static async Task RunReplicaAsync(string[] settings)
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder(
            new WebApplicationOptions { Args = ["--urls=http://127.0.0.1:0", .. settings], ContentRootPath = AppContext.BaseDirectory });
        builder.Logging.ClearProviders();
        if (settings.Length > 0)
            builder.AddRaftKv();
        await using WebApplication app = builder.Build();
        await app.StartAsync();
        if (settings.Length > 0)
            await app.Services.GetRequiredService<IKeyValueStore>().PutAsync("started", "");
        Console.WriteLine();
        Console.ReadLine();
    }

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        (Readings current, Readings release) = (new Readings("RaftKv"), new Readings("release"));
        for (int run = 0; run < options.Runs; run++)
        {
            await MeasureAsync(current, AppContext.BaseDirectory, Path.Combine(directory, $"current{run}"));
            if (options.ReleaseLibraries is { } libraries)
                await MeasureAsync(release, libraries, Path.Combine(directory, $"release{run}"));
            current.Add("start of three applications without a store", await StartAsync(AppContext.BaseDirectory, static _ => []), "s");
        }
        return current.Beside(release);
    }

    private static async Task MeasureAsync(Readings readings, string libraries, string directory)
    {
        string peers = Loopback.FreePeers(Replicas);
        readings.Add("first write of three new replicas", await StartAsync(libraries, Settings), "s", Faster);
        readings.Add("first write after a restart of all", await StartAsync(libraries, Settings), "s", Faster);

        string[] Settings(int replica) =>
        [
            $"--RaftKv:Peers={peers}", $"--RaftKv:Listen={peers.Split(',')[replica]}", $"--RaftKv:DataDirectory={directory}/{replica}",
            $"--RaftKv:RequestTimeout={WaitLimit}",
        ];
    }

    private static async Task<double> StartAsync(string libraries, Func<int, string[]> settings)
    {
        long start = Stopwatch.GetTimestamp();
        Process[] replicas = [.. Enumerable.Range(0, Replicas).Select(replica => ChildProcess.Start([Command, libraries, .. settings(replica)]))];
        try
        {
            string?[] lines = await Task.WhenAll(replicas.Select(static replica => replica.StandardOutput.ReadLineAsync())).WaitAsync(WaitLimit);
            return lines.Contains(null) ? throw new IOException("A replica has ended.") : Stopwatch.GetElapsedTime(start).TotalSeconds;
        }
        finally
        {
            ChildProcess.Kill(replicas);
        }
    }
}
