using System.Runtime.CompilerServices;
using System.Text.RegularExpressions;
using RaftKv.Coordination;
using RaftKv.Watch;

namespace RaftKv.Hosting.Running;

/// <summary>
/// An election whose name may contain assembly versions, as the full name of a generic type does. There is one leader across all versions.
/// </summary>
/// <remarks>
/// Instances campaign under the name without versions. Release 0.1 campaigns under the name with its own versions. The winner therefore also
/// wins every existing versioned election before it leads, and steps down when a new one appears.
/// </remarks>
internal sealed class CrossAssemblyVersionElection(IKeyValueStore store, string name, ReadOnlyMemory<byte> candidateValue, HoldOptions options)
{
    private const string AssemblyVersionPattern = @", Version=[\d.]+, Culture=[\w-]+, PublicKeyToken=\w+";

    private readonly string _unversionedName = StripAssemblyVersions(name);

    private KeyRange VersionedElectionKeys => KeyRange.Prefix(name[..Regex.Match(name, AssemblyVersionPattern).Index]);

    /// <inheritdoc cref="Elections.LeadAsync(string, ReadOnlyMemory{byte}, HoldOptions, CancellationToken)"/>
    public IAsyncEnumerable<Leadership> LeadAsync(CancellationToken stoppingToken) =>
        _unversionedName == name ? store.Elections.LeadAsync(name, candidateValue, options, stoppingToken) : LeadAcrossVersionsAsync(stoppingToken);

    private static string StripAssemblyVersions(string name) => Regex.Replace(name, AssemblyVersionPattern, "");

    private async IAsyncEnumerable<Leadership> LeadAcrossVersionsAsync([EnumeratorCancellation] CancellationToken stoppingToken)
    {
        await foreach (Leadership unversionedLeadership in store.Elections.LeadAsync(
            _unversionedName, candidateValue, options, stoppingToken).ConfigureAwait(false))
        {
            RangeResult contenders = await store.RangeAsync(VersionedElectionKeys, cancellationToken: CancellationToken.None).ConfigureAwait(false);
            string[] electionNames = [.. contenders.Items.Select(FindVersionedElectionName).OfType<string>().Prepend(name).Distinct()];
            using CancellationTokenSource cancellation = CancellationTokenSource.CreateLinkedTokenSource(unversionedLeadership.Lost);
            Task watchTask = CancelOnNewElectionAsync(electionNames, contenders.Revision, cancellation);
            try
            {
                await foreach (Leadership leadership in WinAllElectionsAsync(electionNames, cancellation.Token).ConfigureAwait(false))
                    yield return leadership;
            }
            finally
            {
                await cancellation.CancelAsync().ConfigureAwait(false);
                await watchTask.ConfigureAwait(false);
            }
        }
    }

    // Wins the elections in order, and yields at most one leadership. Losing an election cancels the later ones, so the last leadership ends if any
    // is lost. The last one also has the highest fencing token.
    private async IAsyncEnumerable<Leadership> WinAllElectionsAsync(string[] electionNames, [EnumeratorCancellation] CancellationToken cancellation)
    {
        await foreach (Leadership leadership in store.Elections.LeadAsync(
            electionNames[0], candidateValue, options, cancellation).ConfigureAwait(false))
        {
            if (electionNames.Length == 1)
            {
                yield return leadership;
                yield break;
            }

            await foreach (Leadership lastLeadership in WinAllElectionsAsync(electionNames[1..], leadership.Lost).ConfigureAwait(false))
                yield return lastLeadership;
            yield break;
        }
    }

    private async Task CancelOnNewElectionAsync(string[] electionNames, long revision, CancellationTokenSource cancellation)
    {
        try
        {
            WatchOptions watchOptions = new() { FromRevision = revision + 1, ExcludeDeletes = true };
            await foreach (WatchBatch batch in store.WatchAsync(VersionedElectionKeys, watchOptions, cancellation.Token).ConfigureAwait(false))
            {
                if (batch.Events.Any(
                    change => FindVersionedElectionName(change.Current!) is { } electionName && !electionNames.Contains(electionName)))
                    return;
            }
        }
        catch (Exception e) when (e is CompactedException || (e is OperationCanceledException && cancellation.IsCancellationRequested))
        {
            // The leadership ends, and the next one lists the elections again.
        }
        finally
        {
            await cancellation.CancelAsync().ConfigureAwait(false);
        }
    }

    // Returns the contender's election if it is a versioned variant of this one, or null. A contender's key is the election's name, a slash and a
    // lease ID.
    private string? FindVersionedElectionName(KeyValue contender) =>
        contender.Lease != 0 && contender.KeyText.LastIndexOf('/') is > 0 and var slashIndex
        && contender.KeyText[..slashIndex] is var electionName && electionName != _unversionedName
        && StripAssemblyVersions(electionName) == _unversionedName
            ? electionName
            : null;
}
