using Microsoft.AspNetCore.Http;
using RaftKv.Diagnostics;
using RaftKv.Hosting;

namespace RaftKv.WebConsole.Endpoints;

/// <summary>Hides jobs, partitions and queues that have confidential keys. A kind is their name among the <see cref="CheckNames"/>.</summary>
internal static class JobAndQueueAccessPolicy
{
    /// <summary>Whether lists and findings may name a job or queue.</summary>
    public static bool IsVisible(string kind, string name, WorkPrefix prefix, ConfidentialKeyRanges hiddenKeys) =>
        !IsHidden(kind, name, prefix, hiddenKeys) && (kind != CheckNames.Queue || !hiddenKeys.Contains(KeyRange.ToUtf8(prefix.Queues + name)));

    /// <summary>Refuses a request about a job or queue that is hidden from its user. Returns the name.</summary>
    public static async Task<string> RequireAccessAsync(ConsoleRequestGuard guard, HttpContext context, string kind, string? name)
    {
        if (string.IsNullOrEmpty(name))
            throw new BadHttpRequestException($"The request has no {kind} name.");
        return IsHidden(kind, name, guard.WorkPrefix, await guard.GetHiddenKeysAsync(context).ConfigureAwait(false))
            ? throw new BadHttpRequestException($"Access denied: the {kind} '{name}' has confidential keys.", StatusCodes.Status403Forbidden)
            : name;
    }

    private static bool IsHidden(string kind, string name, WorkPrefix prefix, ConfidentialKeyRanges hiddenKeys) =>
        hiddenKeys.Overlaps(KeyRange.Prefix($"{PrefixOf(kind, prefix)}{name}/"));

    private static string PrefixOf(string kind, WorkPrefix prefix) => kind switch
    {
        CheckNames.Job => prefix.Jobs,
        CheckNames.Partitions => prefix.Partitions,
        _ => "",
    };
}
