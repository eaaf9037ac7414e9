using Microsoft.Extensions.DependencyInjection;

namespace RaftKv.Hosting;

/// <summary>Marks the keys of an integration as confidential. The marks have full keys, although the registered store may add a prefix.</summary>
internal static class ConfidentialPrefixRegistration
{
    public static IServiceCollection AddConfidentialPrefix(this IServiceCollection services, string prefix, string? storeKey) =>
        services.AddSingleton(provider => new ConfidentialPrefix(KeyPrefixOf(provider, storeKey).Text + prefix, storeKey));

    public static KeyPrefix KeyPrefixOf(IServiceProvider provider, string? storeKey) =>
        provider.GetKeyedService<IKeyValueStore>(storeKey) is { } store ? StoreContext.Of(store).KeyPrefix : KeyPrefix.None;

    /// <summary>Returns marked prefixes as the callers of a prefixed store see them. One that covers that whole store becomes empty.</summary>
    /// <remarks>Each also stays as it is, because the application may have marked it without the store's prefix.</remarks>
    public static IEnumerable<string> AsSeenBehind(this IEnumerable<string> markedPrefixes, KeyPrefix storePrefix) =>
        markedPrefixes.SelectMany(marked => new[] { marked, storePrefix.FindRemainder(marked) }).OfType<string>().Distinct();
}
