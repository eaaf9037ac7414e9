using System.Diagnostics.CodeAnalysis;
using RaftKv.Testing.World;

namespace RaftKv.Simulator.Application;

/// <summary>One process of the application. When the process ends, its timers never fire again, which ends its background work.</summary>
[SuppressMessage("Design", "CA1001", Justification = "A cancellation source without a timer holds no resources.")]
internal sealed class Replica(SimulatedNode node, KeyValueStore store)
{
    private readonly long _boot = node.BootNumber;
    private readonly CancellationTokenSource _stopping = new();
    private readonly CancellationTokenSource _aborting = new();

    public SimulatedNode Node => node;

    public KeyValueStore Store => store;

    /// <summary>The store behind a <see cref="ThrowingDecorator"/> if the scenario decorates all workloads, and otherwise the store itself.</summary>
    public IKeyValueStore DecoratedStore { get => field ?? store; init; }

    public TimeProvider Time { get; } = node.Requests!.Time;

    public bool IsAlive => node.BootNumber == _boot && node.IsWorking;

    public bool IsRunning => IsAlive && !node.IsPaused;

    /// <summary>Canceled when a graceful shutdown begins.</summary>
    public CancellationToken Stopping => _stopping.Token;

    /// <summary>Canceled when the shutdown's grace period is over.</summary>
    public CancellationToken Aborting => _aborting.Token;

    /// <summary>The background work that a shutdown waits for.</summary>
    public List<Task> Services { get; } = [];

    public bool HasStopped => !IsAlive || Services.TrueForAll(static service => service.IsCompleted);

    /// <summary>Waits on the process's clock, so the wait includes pauses, and never ends after a crash.</summary>
    public Task DelayAsync(long millis) => Task.Delay(TimeSpan.FromMilliseconds(millis), Time);

    public async Task StopAsync()
    {
        foreach (CancellationTokenSource phase in (CancellationTokenSource[])[_stopping, _aborting])
        {
            Cancel(phase);
            for (int polls = 0; polls < 5 && !HasStopped; polls++)
                await DelayAsync(50);
        }
    }

    // CancelAsync would run the callbacks on the thread pool.
    private static void Cancel(CancellationTokenSource source) => source.Cancel();
}
