using Microsoft.Extensions.DependencyInjection;
using RaftKv.Hosting.Settings;

namespace RaftKv.Hosting.Http;

/// <summary>Decides which keys a feed for a browser omits.</summary>
internal static class FeedKeyFilter
{
    /// <summary>Returns the keys that the console hides, except for a prefix that the application has named by choosing a range within it.</summary>
    public static ConfidentialKeyRanges FindHiddenKeys(IServiceProvider services, IKeyValueStore store, KeyRange keys)
    {
        IEnumerable<string> prefixes = services.GetServices<ConfidentialPrefix>().Select(static marked => (marked.Prefix, marked.StoreKey))
            .Concat(services.GetServices<LiveSettingsPrefix>().Select(static settings => (settings.Prefix, settings.StoreKey)))
            .Where(marked => !AreDifferentMembers(store, services.GetKeyedService<IKeyValueStore>(marked.StoreKey)))
            .Select(static marked => marked.Prefix)
            .Append(ConfidentialKeyRanges.DataProtectionPrefix)
            .AsSeenBehind(StoreContext.Of(store).KeyPrefix);
        return new ConfidentialKeyRanges(prefixes.Where(prefix => prefix.Length > 0 && !LiesWithin(keys, KeyRange.Prefix(prefix))));
    }

    // A client may lead to any cluster, so only two embedded members are known to have different keys.
    private static bool AreDifferentMembers(IKeyValueStore store, IKeyValueStore? other) =>
        other is not null && StoreContext.Of(store) is { IsEmbedded: true } context && StoreContext.Of(other) is { IsEmbedded: true } otherContext
        && context.Origin != otherContext.Origin;

    private static bool LiesWithin(KeyRange keys, KeyRange prefix) =>
        prefix.Contains(keys.Start.Span) && keys.End is { } end && end.Span.SequenceCompareTo(prefix.End!.Value.Span) <= 0;
}
