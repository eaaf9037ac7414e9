using System.Globalization;

namespace RaftKv.Coordination;

/// <summary>The value of a consumer's presence key: its clock in Unix milliseconds.</summary>
/// <remarks>The number of digits marks a request.</remarks>
/// <param name="Time">The clock.</param>
/// <param name="IsRequest">Whether the other consumers should write their keys again, to show that they are alive.</param>
internal readonly record struct ConsumerClockReading(DateTimeOffset Time, bool IsRequest)
{
    private const int ResponderDigits = 15;

    public static ConsumerClockReading? Decode(KeyValue pair) => QueueItemClaimRecord.ParseUnixMillis(pair.LenientValueText) is { } time
        ? new(time, pair.Value.Length > ResponderDigits)
        : null;

    public static string Encode(DateTimeOffset time, bool isRequest) =>
        time.ToUnixTimeMilliseconds().ToString(CultureInfo.InvariantCulture).PadLeft(ResponderDigits + (isRequest ? 1 : 0), '0');
}
