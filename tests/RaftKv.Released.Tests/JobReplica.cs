using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Hosting;
using RaftKv.Transactions;

namespace RaftKv.Released.Tests;

/// <summary>A replica with a job that is due every second. It uses only the released API, so that it runs with a release's libraries too.</summary>
internal sealed class JobReplica(IKeyValueStore store, string name) : IScheduledJob
{
    /// <summary>While this key exists, the runs of the replica <c>old</c> wait for their cancellation.</summary>
    public const string Hang = "hang";

    /// <summary>Opens a member whose leases never expire, so that a stall of the machine cannot move the job to the other replica.</summary>
    public static Task<KeyValueStore> OpenAsync(string directory, int member, IPEndPoint[] addresses) =>
        QueueReplica.OpenAsync(directory, member, addresses, new ManualTime());

    /// <returns>A function that stops the replica.</returns>
    public static async Task<Func<Task>> StartOldAsync(string directory, IPEndPoint[] addresses)
    {
        KeyValueStore store = await OpenAsync(directory, 0, addresses);
        IHost host = await StartAsync(store, "old");
        return async () =>
        {
            await host.StopAsync();
            host.Dispose();
            await store.DisposeAsync();
        };
    }

    public static async Task<IHost> StartAsync(IKeyValueStore store, string name)
    {
        HostApplicationBuilder builder = new(new HostApplicationBuilderSettings { DisableDefaults = true });
        new RaftKvBuilder(builder.Services.AddSingleton(store).AddSingleton(new JobReplica(store, name)))
            .AddJob<JobReplica>("report", TimeSpan.FromSeconds(1), MissedRuns.RunAll);
        IHost host = builder.Build();
        await host.StartAsync();
        return host;
    }

    public async Task RunAsync(JobRun run, CancellationToken cancellationToken)
    {
        run.CommitOnCompletion(Transaction.Always(Operation.Put($"runs/{run.DueTime.UtcTicks}", name)));
        if (name != "old" || await store.GetAsync(Hang, cancellationToken: cancellationToken) is null)
            return;
        await store.PutAsync(Hang, $"runs/{run.DueTime.UtcTicks}", cancellationToken: cancellationToken);
        await Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
