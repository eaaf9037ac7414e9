using RaftKv.Machine;

namespace RaftKv.Commands;

/// <summary>Tells one write from all others, so that it is applied once however often it is tried.</summary>
/// <param name="Session">The session; 0 for a write without one.</param>
/// <param name="Slot">Its place among the writes that are under way in the session.</param>
/// <param name="Sequence">How many have had that place, this one included.</param>
/// <param name="IsNew">Whether it creates the session if the members do not know it.</param>
internal readonly record struct SessionStamp(long Session, int Slot, long Sequence, bool IsNew)
{
    /// <summary>What it takes in a command at most.</summary>
    public const int BytesMax = 24;

    /// <summary>Most writes under way in one session; far above what a member takes at a time.</summary>
    public const int SlotsMax = 1 << 17;
}
