namespace RaftKv;

/// <summary>Where decorators send a caller's requests for one name. Callers with equal routes reach the same keys.</summary>
/// <remarks>
/// A route is found by counting a reserved key through the decorators. The store or client that receives this call records it, and returns without a
/// request. Finding a route therefore costs no round trip, and works during an outage.
/// </remarks>
/// <param name="Store">The store or client behind the decorators.</param>
/// <param name="Key">The reserved key as it arrived there, with any prefix, in Base64.</param>
internal sealed record StoreRoute(object Store, string Key)
{
    private static readonly AsyncLocal<Action<StoreRoute>?> _recorder = new();

    private static ReadOnlySpan<byte> KeySuffix => "/.raftkv-route"u8;

    /// <summary>Returns the caller's route, or null if the call has not reached a store of this library. The task does not fail.</summary>
    public static async Task<StoreRoute?> FindAsync(string name, Func<KeyRange, ValueTask<long>> count)
    {
        StoreRoute? route = null;
        _recorder.Value = reached => route ??= reached;
        try
        {
            await count(KeyRange.SingleWithoutCopy((byte[])[.. KeyRange.ToUtf8(name), .. KeySuffix])).InPlace();
        }
        catch (Exception)
        {
            // A decorator may refuse counts and still serve locks. Any other failure recurs in the caller's next request.
        }
        return route;
    }

    /// <summary>Returns true if a count comes from <see cref="FindAsync"/>. Its result is then 0.</summary>
    public static bool TryRecord(object store, KeyRange range)
    {
        if (range is not { IsSingle: true } || !range.Start.Span.EndsWith(KeySuffix) || _recorder.Value is not { } record)
            return false;
        record(new StoreRoute(store, Convert.ToBase64String(range.Start.Span)));
        return true;
    }
}
