namespace RaftKv;

/// <summary>Recognizes the keys that a queue's consumer holds, which must expire if that consumer is gone (docs/format.md).</summary>
internal static class QueueConsumerKeyMatcher
{
    // This also matches the key of a group's running item.
    public static bool Matches(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value) =>
        key.IndexOf("/queue-consumers/"u8) > 0 || (key.IndexOf("/taken/000"u8) > 0 && IsRunningClaim(value));

    public static bool IsRunningClaim(ReadOnlySpan<byte> value) => value.StartsWith("running "u8);
}
