using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using RaftKv.Diagnostics;
using RaftKv.WebConsole.Responses;
using RaftKv.WebConsole.Members;

namespace RaftKv.WebConsole.Endpoints;

/// <summary>
/// The endpoints for replicated objects. An object's state is as confidential as its keys. So are its warnings and faults, which may quote the state.
/// </summary>
internal sealed class ReplicatedObjectEndpoints(KeyValueStore store, ConsoleRequestGuard guard)
{
    private const string ObjectKeyPrefix = "raftkv/objects/";
    private const string RedactedText = "The text is shown only to users who may read confidential keys.";

    public static async Task<bool> MayReadObjectStateAsync(ConsoleRequestGuard guard, HttpContext context) =>
        !(await guard.GetHiddenKeysAsync(context).ConfigureAwait(false)).Overlaps(KeyRange.Prefix(ObjectKeyPrefix));

    /// <summary>The findings without the texts of objects' warnings and faults.</summary>
    public static IReadOnlyList<Finding> RedactObjectFindings(ClusterDiagnosisResult diagnosis) =>
    [
        .. diagnosis.Findings.Select(static finding => finding.Check == CheckNames.Object
            ? finding with { Text = $"{finding.Text[..finding.Text.IndexOf(':', StringComparison.Ordinal)]}. {RedactedText}" }
            : finding),
    ];

    public void Map(RouteGroupBuilder console)
    {
        console.MapGet("api/objects", guard.WrapReadHandler(ListAsync));
        console.MapGet("api/object", guard.WrapAuditedReadHandler(SendStateAsync));
    }

    private async Task ListAsync(HttpContext context)
    {
        string json = await store.Diagnostics.CollectAsync(withHashes: false, context.RequestAborted).ConfigureAwait(false);
        ClusterFacts facts = ClusterFacts.Parse(json);
        bool mayRead = await MayReadObjectStateAsync(guard, context).ConfigureAwait(false);
        string? RedactUnlessPermitted(string? text) => mayRead || text is null ? text : RedactedText;
        ObjectReplicaDto[] replicas =
        [
            .. ReplicatedObjectChecks.ListObjectReplicas(facts).Select(replica =>
                new ObjectReplicaDto(
                    replica.Member, replica.Facts with
                    {
                        Warning = RedactUnlessPermitted(replica.Facts.Warning),
                        Fault = RedactUnlessPermitted(replica.Facts.Fault),
                    })),
        ];
        string[] unreachableMembers = [.. facts.Members.Where(member => facts.FactsOf(member.Id) is null).Select(static member => member.Name)];
        ObjectsResponse response = new(replicas, ReplicatedObjectChecks.CountUnlistedReplicas(facts), mayRead, unreachableMembers);
        await ConsoleRequestGuard.SendJsonAsync(context, response, ConsoleJsonContext.Default.ObjectsResponse).ConfigureAwait(false);
    }

    private async Task SendStateAsync(HttpContext context)
    {
        string name = context.Request.Query["name"].ToString();
        if ((await guard.GetHiddenKeysAsync(context).ConfigureAwait(false)).Overlaps(KeyRange.Prefix($"{ObjectKeyPrefix}{name}/")))
            throw new BadHttpRequestException("The state is shown only to users who may read confidential keys.", StatusCodes.Status403Forbidden);
        using Stream state = await store.ReplicatedObjects.ReadStateAsync(name, context.RequestAborted).ConfigureAwait(false);
        context.Response.ContentType = "application/json; charset=utf-8";
        await state.CopyToAsync(context.Response.Body, context.RequestAborted).ConfigureAwait(false);
    }
}
