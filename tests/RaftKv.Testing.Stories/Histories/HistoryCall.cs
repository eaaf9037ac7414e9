namespace RaftKv.Testing.Histories;

/// <summary>The outcome of a call.</summary>
internal enum CallFate
{
    /// <summary>The call succeeded.</summary>
    Answered,

    /// <summary>The call certainly had no effect.</summary>
    Failed,

    /// <summary>The call may have taken effect, or may still. It failed with an unknown outcome, or got no response.</summary>
    Unknown,
}

/// <summary>A call and its result, with their positions in the history.</summary>
/// <param name="client">Who called.</param>
/// <param name="call">The request.</param>
/// <param name="started">The position of the event that started the call.</param>
internal sealed class HistoryCall(string client, StoreCall call, int started)
{
    /// <summary>Who called.</summary>
    public string Client => client;

    /// <summary>The request.</summary>
    public StoreCall Call => call;

    /// <summary>The position of the event that started the call.</summary>
    public int Started => started;

    /// <summary>The position of the event that ended the call, or <see cref="int.MaxValue"/> if it may still take effect.</summary>
    public int Ended { get; internal set; } = int.MaxValue;

    /// <summary>The outcome of the call.</summary>
    public CallFate Fate { get; internal set; } = CallFate.Unknown;

    /// <summary>The response, or null if there was none.</summary>
    public StoreAnswer? Answer { get; internal set; }

    /// <inheritdoc/>
    public override string ToString() => $"{client}: {call} -> " + Fate switch
    {
        CallFate.Answered => $"ok {Answer}",
        CallFate.Failed => "failed",
        _ => "unknown",
    };
}
