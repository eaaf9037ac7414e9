using Microsoft.Extensions.Hosting;
using RaftKv.Hosting.Running;

namespace RaftKv.Hosting.Jobs;

/// <summary>Runs a job's scheduler while the application runs.</summary>
internal sealed class JobHostedService(JobScheduler scheduler, BackgroundWorkGate gate) : BackgroundService
{
    public override async Task StopAsync(CancellationToken cancellationToken)
    {
        await base.StopAsync(cancellationToken).ConfigureAwait(false);
        await ShutdownLeaseReleaseWaiter.WaitAsync(this).ConfigureAwait(false);
    }

    protected override Task ExecuteAsync(CancellationToken stoppingToken) =>
        gate.AllowsWork($"The job {scheduler.Job.Name}") ? scheduler.RunAsync(gate.StoppingToken, stoppingToken) : Task.CompletedTask;
}
