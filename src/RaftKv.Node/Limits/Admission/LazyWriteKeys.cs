namespace RaftKv.Node.Limits;

/// <summary>Lists the keys of a waiter on demand, because most backlogs end without needing them. The default stands for all keys.</summary>
internal readonly struct LazyWriteKeys(object write, Func<object, WriteKeys>? listKeys)
{
    public WriteKeys List() => listKeys?.Invoke(write) ?? new WriteKeys().AddEverything();
}
