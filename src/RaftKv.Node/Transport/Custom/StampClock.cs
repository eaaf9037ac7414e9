namespace RaftKv.Node.Transport;

/// <summary>
/// Issues stamps: timestamps that another member sends back unchanged. A stamp proves that a datagram was created after a moment on this member's
/// own clock, however long the datagram was delayed.
/// </summary>
/// <param name="clock">The member's clock.</param>
/// <param name="processOffset">A random number, which makes the stamps of an earlier process invalid.</param>
internal sealed class StampClock(TimeProvider clock, long processOffset)
{
    public long Now => unchecked(clock.GetTimestamp() + processOffset);

    public TimeSpan AgeOf(long ownStamp) => clock.GetElapsedTime(unchecked(ownStamp - processOffset));

    /// <summary>Whether this process issued a stamp less than a given time ago.</summary>
    public bool IsWithin(long? stamp, TimeSpan duration) =>
        stamp is { } issuedAt && unchecked(Now - issuedAt) is >= 0 and var age && age < duration.TotalSeconds * clock.TimestampFrequency;
}
