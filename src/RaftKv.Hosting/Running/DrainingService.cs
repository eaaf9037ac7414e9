using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Hosting;

namespace RaftKv.Hosting.Running;

/// <summary>Runs a worker while the application runs, and drains it at shutdown.</summary>
/// <param name="workName">The subject of the log message if the work is suspended.</param>
/// <param name="gate">Decides whether the worker starts.</param>
/// <param name="runWorker">The worker. After its first token is canceled, it takes no new work. The second abandons the work in progress.</param>
[SuppressMessage("Usage", "CA2213", Justification = "A source without a timer holds nothing, and a host may be stopped after its disposal.")]
internal class DrainingService(string workName, BackgroundWorkGate gate, Func<CancellationToken, CancellationToken, Task> runWorker)
    : BackgroundService
{
    private readonly CancellationTokenSource _abortSource = new();

    public override async Task StopAsync(CancellationToken cancellationToken)
    {
        // This returns when the worker has drained, or when the shutdown timeout has passed.
        await base.StopAsync(cancellationToken).ConfigureAwait(false);
        await _abortSource.CancelAsync().ConfigureAwait(false);
        await ShutdownLeaseReleaseWaiter.WaitAsync(this).ConfigureAwait(false);
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        using CancellationTokenSource stoppingSource = CancellationTokenSource.CreateLinkedTokenSource(stoppingToken, gate.StoppingToken);
        if (gate.AllowsWork(workName))
            await runWorker(stoppingSource.Token, _abortSource.Token).ConfigureAwait(false);
    }
}
