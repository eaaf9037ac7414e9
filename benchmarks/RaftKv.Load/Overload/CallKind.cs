namespace RaftKv.Load.Overload;

/// <summary>The call that a <see cref="Flood"/> repeats.</summary>
internal enum CallKind
{
    Put,
    Expiring,
    Enqueue,
    Transaction,
    Delete,
    Counter,
    Command,
    Range,
}
