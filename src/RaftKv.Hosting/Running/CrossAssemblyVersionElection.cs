using System.Runtime.CompilerServices;
using System.Text.RegularExpressions;
using RaftKv.Coordination;

namespace RaftKv.Hosting.Running;

/// <summary>
/// An election whose name may contain assembly versions, as the full name of a generic type does. There is one leader across all versions.
/// </summary>
/// <remarks>
/// Instances campaign under the name without versions. The winner then also wins the election under the full name, and leads with that fencing token.
/// Release 0.10 does the same, so the token of the first election could be lower than that of the previous leader.
/// </remarks>
internal sealed class CrossAssemblyVersionElection(IKeyValueStore store, string name, ReadOnlyMemory<byte> candidateValue, HoldOptions options)
{
    private const string AssemblyVersionPattern = @", Version=[\d.]+, Culture=[\w-]+, PublicKeyToken=\w+";

    private readonly string _unversionedName = Regex.Replace(name, AssemblyVersionPattern, "");

    /// <inheritdoc cref="Elections.LeadAsync(string, ReadOnlyMemory{byte}, HoldOptions, CancellationToken)"/>
    public IAsyncEnumerable<Leadership> LeadAsync(CancellationToken stoppingToken) =>
        _unversionedName == name ? store.Elections.LeadAsync(name, candidateValue, options, stoppingToken) : LeadAcrossVersionsAsync(stoppingToken);

    private async IAsyncEnumerable<Leadership> LeadAcrossVersionsAsync([EnumeratorCancellation] CancellationToken stoppingToken)
    {
        await foreach (Leadership unversionedLeadership in store.Elections.LeadAsync(
            _unversionedName, candidateValue, options, stoppingToken).ConfigureAwait(false))
        {
            await foreach (Leadership leadership in store.Elections.LeadAsync(
                name, candidateValue, options, unversionedLeadership.Lost).ConfigureAwait(false))
            {
                yield return leadership;
                break;
            }
        }
    }
}
