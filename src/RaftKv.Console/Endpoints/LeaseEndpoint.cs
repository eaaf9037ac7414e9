using System.Globalization;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using RaftKv.Leases;
using RaftKv.WebConsole.Responses;

namespace RaftKv.WebConsole.Endpoints;

/// <summary>Lists a page of leases with their keys, or the lease with a given ID.</summary>
internal sealed class LeaseEndpoint(KeyValueStore store, ConsoleRequestGuard guard)
{
    private const int LeasesPerPage = 20;
    private const int KeysPerLeaseMax = 20;

    public void Map(RouteGroupBuilder console) => console.MapGet("api/leases", guard.WrapReadHandler(ListAsync));

    private async Task ListAsync(HttpContext context)
    {
        ulong afterId = ulong.TryParse(context.Request.Query["after"], NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong given)
            ? given
            : 0;
        IReadOnlyList<long> allIds = await ListIdsAsync(context.Request.Query["id"].ToString().Trim(), context.RequestAborted).ConfigureAwait(false);
        long[] ids = [.. allIds.Where(id => unchecked((ulong)id) > afterId).Take(LeasesPerPage + 1)];
        ConfidentialKeyRanges hiddenKeys = await guard.GetHiddenKeysAsync(context).ConfigureAwait(false);
        Dictionary<long, (LeaseOwnerDto Owner, LeaseUse Use)> owners =
            await LeaseOwners.FindAsync(store, ids, context.RequestAborted).ConfigureAwait(false);
        LeaseStatus?[] leases = await Task.WhenAll(
            ids.Take(LeasesPerPage).Select(id => store.Leases.GetAsync(id, withKeys: true, context.RequestAborted).AsTask())).ConfigureAwait(false);
        LeasesResponse response = new()
        {
            Count = allIds.Count,
            Leases = [.. leases.OfType<LeaseStatus>().Select(lease => ToLeaseDto(lease, hiddenKeys, owners.GetValueOrDefault(lease.Id).Owner))],
            Next = ids.Length > LeasesPerPage ? LeaseDto.FormatId(ids[LeasesPerPage - 1]) : null,
        };
        await ConsoleRequestGuard.SendJsonAsync(context, response, ConsoleJsonContext.Default.LeasesResponse).ConfigureAwait(false);
    }

    private async Task<IReadOnlyList<long>> ListIdsAsync(string wantedId, CancellationToken cancellationToken)
    {
        if (wantedId.Length == 0)
            return await store.Leases.ListAsync(cancellationToken).ConfigureAwait(false);
        string digits = wantedId.StartsWith("0x", StringComparison.OrdinalIgnoreCase) ? wantedId[2..] : wantedId;
        if (!long.TryParse(digits, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out long id))
            throw new FormatException($"'{wantedId}' is not a lease ID. Enter up to 16 hexadecimal digits.");
        return await store.Leases.GetAsync(id, withKeys: false, cancellationToken).ConfigureAwait(false) is null ? [] : [id];
    }

    private static LeaseDto ToLeaseDto(LeaseStatus lease, ConfidentialKeyRanges hiddenKeys, LeaseOwnerDto? leaseOwner) => new()
    {
        Instance = leaseOwner,
        Id = LeaseDto.FormatId(lease.Id),
        Seconds = lease.TimeToLive.TotalSeconds,
        SecondsLeft = lease.Remaining.TotalSeconds,
        KeyCount = lease.Keys.Count,
        Keys = [.. lease.Keys.Where(key => !hiddenKeys.Contains(key)).Take(KeysPerLeaseMax).Select(static key => BytesPreviewDto.OfKey(key.Span))],
    };
}
