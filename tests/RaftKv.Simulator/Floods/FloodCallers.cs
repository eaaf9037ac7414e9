namespace RaftKv.Simulator.Floods;

/// <summary>How a flood's callers react to a slow or failed call. No caller waits for another.</summary>
internal enum FloodCallers
{
    /// <summary>They pass no cancellation token.</summary>
    Patient,

    /// <summary>They cancel after a second.</summary>
    Canceling,

    /// <summary>They cancel after a second, and repeat a canceled or failed call once.</summary>
    Retrying,
}
