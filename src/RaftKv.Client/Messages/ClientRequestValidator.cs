namespace RaftKv.Client.Messages;

/// <summary>Rejects invalid requests that a server would misinterpret. All other validation is left to the server.</summary>
internal static class ClientRequestValidator
{
    public static void Check(RangeOptions options)
    {
        if (options.Limit < 0)
            throw OutOfRangeError($"The limit is {options.Limit}; it must be 0 for no limit, or a number of keys.");
        if (options.SortBy > SortBy.Value)
            throw new InvalidRequestException(RequestError.Contradiction, $"SortBy is {options.SortBy}, which is not a valid sort field.");
        if ((options.ModRevisionMin | options.ModRevisionMax | options.CreateRevisionMin | options.CreateRevisionMax) < 0)
            throw OutOfRangeError("A revision filter is negative. Use a revision, or 0 for no filter.");
    }

    public static void CheckPagingOptions(RangeOptions options)
    {
        Check(options);
        if (options.PageSize is < 1 or > 100_000)
            throw OutOfRangeError($"PageSize is {options.PageSize}, but must be between 1 and 100,000.");
        if (options.SortBy != SortBy.Key || options.Descending || options.CountOnly)
        {
            throw new InvalidRequestException(RequestError.Contradiction,
                "Paged reads are always in key order. Use RangeAsync for SortBy, Descending and CountOnly.");
        }
    }

    public static void Check(KeyRange range)
    {
        ArgumentNullException.ThrowIfNull(range);
        if (range.Start.IsEmpty)
            throw new InvalidRequestException(RequestError.KeyEmpty, "The key is empty; a key must have at least one byte.");
    }

    public static void CheckBatchBytes(int batchBytes)
    {
        if (batchBytes is < 1024 or > 64 * 1024 * 1024)
            throw OutOfRangeError($"BatchBytesMax is {batchBytes}, but must be between 1 KiB and 64 MiB.");
    }

    /// <summary>Converts a lease's time to live to whole seconds, as servers require. It rounds up.</summary>
    public static long ToTtlSeconds(TimeSpan timeToLive)
    {
        if (timeToLive < TimeSpan.FromMilliseconds(1) || timeToLive > Leases.ILeases.TimeToLiveMax)
        {
            throw new InvalidRequestException(RequestError.TimeToLiveOutOfRange,
                $"The time to live is {timeToLive}, but must be between 1 ms and {Leases.ILeases.TimeToLiveMax.TotalSeconds:0} s.");
        }
        return (long)Math.Ceiling(timeToLive.TotalSeconds);
    }

    private static InvalidRequestException OutOfRangeError(string message) => new(RequestError.LimitOutOfRange, message);
}
