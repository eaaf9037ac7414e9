using RaftKv.Node.Driver.Inputs;
using RaftKv.Raft;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Driver;

/// <summary>Lets the simulator check invariants and inject faults inside a running group. Production has no probe.</summary>
internal interface INodeTestHooks
{
    /// <summary>The member ID and the random number for an empty directory. Production draws them, which a seed could not repeat.</summary>
    (NodeId Member, ulong Incarnation) NewIdentity { get; }

    /// <summary>The number that distinguishes this opening of the log from earlier ones.</summary>
    long LogOpenId { get; }

    /// <summary>The pool for proposals.</summary>
    EnvelopePool EnvelopePool { get; }

    /// <summary>Replaces the default <see cref="RaftOptions.MessageBytesMax"/>, unless it is null.</summary>
    int? MessageBytesMax { get; }

    /// <summary>Whether the member overlooks missing commands, as releases up to 0.9 did. Simulations use it to get their directories.</summary>
    bool IgnoresDataGaps => false;

    /// <summary>Returns the options that the log is opened with.</summary>
    WalOptions Intercept(WalOptions options);

    /// <summary>Returns the state machine that committed commands are applied to.</summary>
    IStateMachine Intercept(IStateMachine machine);

    /// <summary>Called before each driver is created. Returns the observer that the driver reports to.</summary>
    INodeObserver Intercept(INodeObserver observer, RaftCore core, NodeDriverOptions options);

    /// <summary>Returns the memory limits that the core gets.</summary>
    EntryLimits Intercept(in EntryLimits limits);

    /// <summary>Called before a Ready is queued for the log.</summary>
    void BeforePersist(Ready ready);

    /// <summary>Called when a worker has finished something, before its result is queued for the loop.</summary>
    void BeforeWorkerPostsInput(NodeInput input);

    /// <summary>Called before the driver handles an input.</summary>
    void BeforeDriverHandlesInput(NodeInput input);
}
