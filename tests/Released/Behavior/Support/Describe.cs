using System.Collections;
using System.Globalization;
using System.Text;
using RaftKv.Leases;
using RaftKv.Watch;

namespace RaftKv.Released.Behavior;

/// <summary>Turns results into text. It names each property, so that a property that a release adds is no difference.</summary>
internal static class Describe
{
    public static string Value(object? value) => value switch
    {
        null => "null",
        string text => text.ReplaceLineEndings("\\n"),
        Exception failure => Failure(failure),
        ReadOnlyMemory<byte> bytes => Bytes(bytes),
        DateTimeOffset date => date.ToString("O", CultureInfo.InvariantCulture),
        KeyValue pair => $"{Bytes(pair.Key)}={Bytes(pair.Value)} (created {pair.CreateRevision}, modified {pair.ModRevision}, version {pair.Version}"
            + (pair.Lease == 0 ? ")" : ", leased)"),
        OperationResult result => $"{result.GetType().Name} at {result.Revision}, {Result(result)}",
        WatchEvent change => $"{change.Kind} of {Bytes(change.Key)} at {change.Revision}: {Value(change.Current)}, was {Value(change.Previous)}",
        LeaseGrant grant => $"lease {grant.Id} for {grant.TimeToLive} at {grant.Revision}",
        LeaseStatus status => $"lease {status.Id} for {status.TimeToLive}, {status.Remaining} left, keys {Value(status.Keys)}",
        QueueItem item => $"{item.ValueText}, attempt {item.Attempt}, last {item.IsLastAttempt}, previous reason {Value(item.PreviousReason)}",
        QueueStatus status => $"depth {status.Depth}, ready {status.Ready}, dead letters {status.DeadLetters}",
        DeadLetter letter => $"{letter.ValueText} after {letter.Attempts} attempts, reason {Reason(letter.Reason)}",
        LockHandle handle => $"LockHandle {handle.Name}, shared {handle.IsShared}, held {handle.IsHeld}",
        Hold hold => $"{hold.GetType().Name}, held {hold.IsHeld}",
        ElectedLeader leader => leader.ValueText,
        ServiceInstance instance => instance.ValueText,
        IEnumerable items => $"[{string.Join("; ", items.Cast<object?>().Select(Value))}]",
        _ => Convert.ToString(value, CultureInfo.InvariantCulture)!,
    };

    /// <summary>The reason of a failed attempt up to its first colon. What follows is a message, whose wording may change.</summary>
    public static string Reason(string? reason) => Value(reason?.Split(':')[0]);

    private static string Bytes(ReadOnlyMemory<byte> bytes) =>
        bytes.Span.ContainsAnyExceptInRange((byte)' ', (byte)'~') ? $"0x{Convert.ToHexString(bytes.Span)}" : Encoding.ASCII.GetString(bytes.Span);

    private static string Result(OperationResult result) => result switch
    {
        PutResult put => $"previous {Value(put.Previous)}",
        DeleteResult delete => $"deleted {delete.Deleted}, previous {Value(delete.Previous)}",
        RangeResult range => $"count {range.Count}, more {range.More}, items {Value(range.Items)}",
        TransactionResult transaction => $"succeeded {transaction.Succeeded}, results {Value(transaction.Results)}",
        _ => "of an unknown kind",
    };

    // Whether a cancellation is a TaskCanceledException depends on where the call was when it noticed the token.
    private static string Failure(Exception failure) =>
        (failure is TaskCanceledException ? nameof(OperationCanceledException) : failure.GetType().Name)
        + ((object)failure switch
        {
            CompactedException compacted => $" (requested {compacted.RequestedRevision}, compacted {compacted.CompactedRevision})",
            FutureRevisionException future => $" (requested {future.RequestedRevision}, current {future.CurrentRevision})",
            InvalidRequestException invalid => $" ({invalid.Error})",
            RaftKvException refusal => $" ({refusal.Error}, {refusal.Outcome})",
            ArgumentException argument => $" ({argument.ParamName})",
            _ => "",
        });
}
