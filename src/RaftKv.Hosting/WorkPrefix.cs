using Microsoft.Extensions.DependencyInjection;

namespace RaftKv.Hosting;

/// <summary>Where an application keeps its jobs, its partitions and the names of its queues (docs/format.md).</summary>
internal sealed record WorkPrefix(string Value)
{
    public const string DefaultValue = "raftkv/";

    public static WorkPrefix Default { get; } = new(DefaultValue);

    public string Jobs => $"{Value}jobs/";

    public string Partitions => $"{Value}partitions/";

    /// <summary>The prefix under which each queue has an empty key, so that operators can list queues. A queue's own keys may be anywhere.</summary>
    public string Queues => $"{Value}queues/";

    public static WorkPrefix Of(IServiceProvider provider, string? storeKey) => provider.GetKeyedService<WorkPrefix>(storeKey) ?? Default;

    /// <summary>Returns why a prefix is invalid, or null.</summary>
    public static string? FindValidationError(string prefix) => prefix is [_, .., '/'] && prefix.Length <= 256 && !prefix.Any(char.IsControl)
        ? null
        : $"The work prefix '{prefix}' is invalid. Use 2 to 256 printable characters that end with a slash, such as 'shop/'.";
}
