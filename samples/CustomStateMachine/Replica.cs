using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Hosting;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Samples.CustomStateMachine;

/// <summary>One replica of the bank's service. This is the part to copy into your own application.</summary>
internal static class Replica
{
    public static IHost Build(string[] args)
    {
        HostApplicationBuilder builder = Host.CreateApplicationBuilder(args);
        // CheckpointBytes is far below the default, so that this short run writes checkpoints.
        builder.AddRaftNode((_, _) => new LedgerMachine { CheckpointBytes = 10_000 }).AddLeaderJob(EndDaysAsync);
        IHost host = builder.Build();
        // builder.Configuration would also read an environment variable named RESTORE.
        if (new ConfigurationBuilder().AddCommandLine(args).Build()["restore"] is { Length: > 0 } path)
        {
            using FileStream backup = File.OpenRead(path);
            ClusterRecovery.Restore(GetLedger(host.Services).Options, backup, _ => new LedgerMachine());
        }
        return host;
    }

    public static HostedNode<LedgerMachine> GetLedger(IServiceProvider services) => services.GetRequiredService<HostedNode<LedgerMachine>>();

    // A business day of this bank lasts a tenth of a second.
    private static async Task EndDaysAsync(IServiceProvider services, Term term, CancellationToken leadershipEnded)
    {
        using PeriodicTimer timer = new(TimeSpan.FromMilliseconds(100), TimeProvider.System);
        while (await timer.WaitForNextTickAsync(leadershipEnded))
            await GetLedger(services).ProposeAsync(new DayEnd(term).Encode(), leadershipEnded);
    }
}
