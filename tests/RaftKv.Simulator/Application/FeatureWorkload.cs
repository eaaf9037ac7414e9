using RaftKv.Raft;

namespace RaftKv.Simulator.Application;

/// <summary>
/// The clients and checks of one feature. A workload injects no faults. If a promise has a precondition, the workload asks
/// <see cref="FaultMonitor"/> whether it holds. Its keys begin with a tilde, which keeps them out of the key-value history.
/// </summary>
internal abstract class FeatureWorkload
{
    /// <summary>A second in the simulation's microseconds.</summary>
    public const long Second = 1_000_000;

    /// <summary>Starts the background work of a new process.</summary>
    public virtual void Start(Replica replica)
    {
    }

    /// <summary>Runs a step's action. A <see cref="RaftKvException"/> ends the action without failing the run.</summary>
    public abstract Task ActAsync(string[] words, Replica replica, SplittableRandom random);

    /// <summary>Called ten times a second, and after every fault.</summary>
    public virtual void Poll()
    {
    }

    /// <summary>Makes the final checks, after the faults are healed and all actions have ended.</summary>
    public virtual Task FinishAsync() => Task.CompletedTask;

    /// <summary>Lets the cluster's own final checks proceed after a divergence, which skips or interrupts <see cref="FinishAsync"/>.</summary>
    public virtual Task SettleAfterDivergenceAsync() => Task.CompletedTask;

    /// <summary>Reads the store of a cluster that was restored or forced after the run, and throws if a promise is broken.</summary>
    public virtual Task CheckRestoredAsync(KeyValueStore restored) => Task.CompletedTask;

    protected static FormatException UnknownAction(string[] words) => new($"'{string.Join(' ', words)}' is not an action of this workload.");
}
