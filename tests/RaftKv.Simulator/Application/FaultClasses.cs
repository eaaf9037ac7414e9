namespace RaftKv.Simulator.Application;

/// <summary>The classes of faults, by their observable effect.</summary>
[Flags]
internal enum FaultClasses
{
    None = 0,
    Network = 1,

    /// <summary>A member's process is down, or has just been replaced.</summary>
    Crash = 2,
    Pause = 4,
    Clock = 8,

    /// <summary>A member has little memory for entries, or is overloaded.</summary>
    Memory = 16,

    /// <summary>A disk is slow, hanging or full.</summary>
    Disk = 32,

    /// <summary>A member's files are damaged or lost.</summary>
    Damage = 64,
    Divergence = 128,

    /// <summary>A logger or a listener has just thrown.</summary>
    Observers = 256,

    /// <summary>A decorator that the workloads share has just thrown.</summary>
    Decorators = 512,
}
