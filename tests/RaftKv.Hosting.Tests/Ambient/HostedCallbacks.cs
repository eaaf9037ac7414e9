using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Coordination;
using RaftKv.Hosting.Tests.Nodes;
using RaftKv.Hosting.Tests.Queues;
using RaftKv.Tests.Support;
using Callback = System.Func<System.IServiceProvider, System.Threading.Tasks.Task>;

namespace RaftKv.Hosting.Tests.Ambient;

/// <summary>Runs a function repeatedly as one kind of hosted work.</summary>
/// <remarks>No callback is an <c>async</c> method, because such a method undoes its own changes to the context.</remarks>
internal static class HostedCallbacks
{
    public static Task<TestHost> StartAsync(TemporaryFolder folder, string kind, Callback callback) => TestHost.StartAsync(folder, builder =>
    {
        TestHost.FreezeLeases(builder);
        builder.Services.AddSingleton<Callback>(_ => callback);
        if (kind == "job")
            builder.AddRaftKv().AddJob<Worker>("job", TimeSpan.FromSeconds(1));
        else if (kind == "leader service")
            builder.Services.AddHostedService<Leader>();
        else if (kind == "leader job")
            AddLeaderJob(builder, callback);
        else
            builder.AddRaftKv().AddQueueHandler<int, Worker>(QueueReplicas.Name, QueueReplicas.TypeOf<int>());
    });

    // Within one term, only a transient failure repeats the job.
    private static void AddLeaderJob(HostApplicationBuilder builder, Callback callback)
    {
        foreach ((string name, string? value) in TallyHosts.Settings())
            builder.Configuration[name] = value;
        RaftKvException transient = new("No leader.", WriteOutcome.NotApplied) { Error = RaftKvError.NoLeader };
        builder.AddRaftNode(static (_, _) => new Tally())
            .AddLeaderJob((services, _, _) => Task.WhenAll(callback(services), Task.FromException(transient)));
    }

    private sealed class Worker(IServiceProvider services, Callback callback) : IQueueHandler<int>, IScheduledJob
    {
        public Task HandleAsync(QueueDelivery<int> delivery, CancellationToken cancellationToken)
        {
            // The item is the number of completion functions.
            for (int i = 0; i < delivery.Value; i++)
                delivery.CommitOnCompletion(_ => callback(services));
            return callback(services);
        }

        public Task RunAsync(JobRun run, CancellationToken cancellationToken) => callback(services);
    }

    private sealed class Leader(IKeyValueStore store, IServiceProvider services, Callback callback) : LeaderBackgroundService(store)
    {
        protected override Task LeadAsync(Leadership leadership, CancellationToken stoppingToken) => callback(services);
    }
}
