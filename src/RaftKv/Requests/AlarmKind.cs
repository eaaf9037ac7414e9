namespace RaftKv.Housekeeping;

/// <summary>The cause of an alarm.</summary>
public enum AlarmKind : byte
{
    /// <summary>The store has reached its quota (<see cref="StoreOptionsBase.StoreBytesMax"/>).</summary>
    NoSpace = 1,

    /// <summary>The members' states differ, and no majority agrees on one state.</summary>
    Corrupt = 2,
}
