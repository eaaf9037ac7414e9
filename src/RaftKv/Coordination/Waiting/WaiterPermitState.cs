namespace RaftKv.Coordination;

/// <summary>How far the caller with a <see cref="WaiterPermit"/> has come.</summary>
internal enum WaiterPermitState
{
    /// <summary>Waits for admission.</summary>
    Queued,

    /// <summary>Is writing its key.</summary>
    WritingKey,

    /// <summary>Has a key, and does not know yet whether it must wait.</summary>
    KeyWritten,

    /// <summary>Has found an older key that it must wait for.</summary>
    Blocked,

    /// <summary>Has left, or was refused.</summary>
    Ended,
}
