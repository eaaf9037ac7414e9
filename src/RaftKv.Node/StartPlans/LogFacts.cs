namespace RaftKv.Node.Start;

/// <summary>What is known of a log as a whole. The last two conditions show only when it is opened.</summary>
internal enum LogCondition
{
    NeverCreated,
    Present,

    /// <summary>There is none, although other files show that there was one.</summary>
    Missing,

    /// <summary>It is so damaged that its end cannot be found.</summary>
    Unreadable,

    /// <summary>A custom log store has lost an unknown amount of data.</summary>
    LostWrites,
}

/// <summary>Whether a member still has its log.</summary>
/// <param name="Log">The log at its recorded place.</param>
/// <param name="OtherMembers">The number of other members, as far as the settings tell.</param>
/// <param name="HasIdentity">Whether the file <c>identity</c> exists.</param>
/// <param name="MovesToCustomStore">Whether this start is to copy the log to a custom log store.</param>
internal sealed record LogFacts(LogCondition Log, int OtherMembers, bool HasIdentity = true, bool MovesToCustomStore = false);
