using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using RaftKv.Diagnostics;
using RaftKv.WebConsole.Answers;
using RaftKv.WebConsole.Members;

namespace RaftKv.WebConsole.Endpoints;

/// <summary>Replicated objects. A state is as confidential as the object's keys, and so are warnings and faults, which may quote it.</summary>
internal sealed class ObjectEndpoints(KeyValueStore store, ConsoleGate gate)
{
    private const string Root = "raftkv/objects/";
    private const string Hidden = "The text is shown only to users who may read confidential keys.";

    public static async Task<bool> MayReadAsync(ConsoleGate gate, HttpContext context) =>
        !(await gate.HiddenFromAsync(context).ConfigureAwait(false)).Overlaps(KeyRange.Prefix(Root));

    /// <summary>The findings without the texts of objects' warnings and faults.</summary>
    public static IReadOnlyList<Finding> Redact(Examination examination) =>
    [
        .. examination.Findings.Select(static finding => finding.Check == Checks.Object
            ? finding with { Text = $"{finding.Text[..finding.Text.IndexOf(':', StringComparison.Ordinal)]}. {Hidden}" }
            : finding),
    ];

    public void Map(RouteGroupBuilder console)
    {
        console.MapGet("api/objects", gate.Read(ListAsync));
        console.MapGet("api/object", gate.Download(SendStateAsync));
    }

    private async Task ListAsync(HttpContext context)
    {
        string json = await store.Diagnostics.CollectAsync(withHashes: false, context.RequestAborted).ConfigureAwait(false);
        ClusterFacts facts = ClusterFacts.Parse(json);
        bool mayRead = await MayReadAsync(gate, context).ConfigureAwait(false);
        string? Shown(string? text) => mayRead || text is null ? text : Hidden;
        ReplicaAnswer[] replicas =
        [
            .. ObjectChecks.Replicas(facts).Select(one =>
                new ReplicaAnswer(one.Member, one.Facts with { Warning = Shown(one.Facts.Warning), Fault = Shown(one.Facts.Fault) })),
        ];
        ObjectsAnswer answer = new(replicas, ObjectChecks.Unlisted(facts), mayRead);
        await ConsoleGate.SendAsync(context, answer, ConsoleJson.Default.ObjectsAnswer).ConfigureAwait(false);
    }

    private async Task SendStateAsync(HttpContext context)
    {
        string name = context.Request.Query["name"].ToString();
        if ((await gate.HiddenFromAsync(context).ConfigureAwait(false)).Overlaps(KeyRange.Prefix($"{Root}{name}/")))
            throw new BadHttpRequestException("The state is shown only to users who may read confidential keys.", StatusCodes.Status403Forbidden);
        using Stream state = await store.ReplicatedObjects.ReadStateAsync(name, context.RequestAborted).ConfigureAwait(false);
        context.Response.ContentType = "application/json; charset=utf-8";
        await state.CopyToAsync(context.Response.Body, context.RequestAborted).ConfigureAwait(false);
    }
}
