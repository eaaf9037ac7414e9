using System.Globalization;

namespace RaftKv.WebConsole.Responses;

/// <summary>A lease and its attached keys.</summary>
internal sealed class LeaseDto
{
    public required string Id { get; init; }

    /// <summary>The member whose process uses the lease for a lock, election or semaphore. Null for a client's lease, and for other uses.</summary>
    public required LeaseOwnerDto? Instance { get; init; }

    public required double Seconds { get; init; }

    public required double SecondsLeft { get; init; }

    public required int KeyCount { get; init; }

    /// <summary>The first keys.</summary>
    public required IReadOnlyList<BytesPreviewDto> Keys { get; init; }

    /// <summary>Formats a lease ID in hexadecimal, as in etcd's tools and in lock keys.</summary>
    public static string FormatId(long leaseId) => leaseId.ToString("x", CultureInfo.InvariantCulture);
}

/// <summary>A process of the application.</summary>
internal sealed record LeaseOwnerDto(string Member, string Host, int Process);

/// <summary>A page of leases.</summary>
internal sealed class LeasesResponse
{
    /// <summary>The total number of leases, including those that are not listed.</summary>
    public required int Count { get; init; }

    public required IReadOnlyList<LeaseDto> Leases { get; init; }

    /// <summary>Continues the listing, and is null on the last page.</summary>
    public required string? Next { get; init; }
}
