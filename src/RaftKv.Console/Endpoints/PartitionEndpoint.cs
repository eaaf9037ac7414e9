using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using RaftKv.Diagnostics;
using RaftKv.Hosting.Partitioning;
using RaftKv.Hosting.Work;

namespace RaftKv.WebConsole.Endpoints;

/// <summary>Partitions, including those of clients. They are read from this member's copy, so the page works without a leader.</summary>
internal sealed class PartitionEndpoint(PartitionAdministrator administrator, ConsoleRequestGuard guard)
{
    public void Map(RouteGroupBuilder console) => console.MapGet("api/partitions", guard.WrapReadHandler(ListAsync));

    private async Task ListAsync(HttpContext context)
    {
        ConfidentialKeyRanges hiddenKeys = await guard.GetHiddenKeysAsync(context).ConfigureAwait(false);
        PartitionSetList list = await administrator.ListAsync(context.RequestAborted).ConfigureAwait(false);
        PartitionSetList visible = list with
        {
            Sets = [.. list.Sets.Where(set => JobAndQueueAccessPolicy.IsVisible(CheckNames.Partitions, set.Name, guard.WorkPrefix, hiddenKeys))],
        };
        await ConsoleRequestGuard.SendJsonAsync(context, visible, WorkJson.Default.PartitionSetList).ConfigureAwait(false);
    }
}
