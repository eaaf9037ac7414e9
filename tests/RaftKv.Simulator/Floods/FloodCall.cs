using RaftKv.Simulator.Application;

namespace RaftKv.Simulator.Floods;

/// <summary>One call of a flood, and what became of it. A caller's retry is a new call.</summary>
internal sealed class FloodCall(int id, Flood flood, Replica caller)
{
    public int Id => id;

    public Flood Flood => flood;

    public Replica Caller => caller;

    /// <summary>Whether a member's node has received the call's value.</summary>
    public bool IsProposed { get; set; }

    /// <summary>Whether the caller's later release or revocation has succeeded.</summary>
    public bool IsReleased { get; set; }

    public bool IsCanceled { get; set; }

    /// <summary>The reported outcome. It is null while the call is pending, and stays so if its process ends.</summary>
    public WriteOutcome? Outcome { get; set; }

    public RaftKvException? Failure { get; set; }

    public override string ToString() => $"Call {id} of the flood '{flood}'";
}
