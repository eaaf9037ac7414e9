using System.Globalization;

namespace RaftKv.Testing.Histories;

/// <summary>A client's request: either one step, or a transaction with conditions and two branches.</summary>
/// <remarks>
/// As text: <c>put k v</c>; <c>stale get k</c> for a serializable read; <c>@7 get k</c> for a read at revision 7;
/// <c>txn a=1 b=- ? put a 2 ; get b : get a</c> for a transaction.
/// </remarks>
internal sealed class StoreCall
{
    /// <summary>Conditions; all must hold for <see cref="Then"/> to run.</summary>
    public IReadOnlyList<StoreGuard> Guards { get; init; } = [];

    /// <summary>What runs when all conditions hold, or without conditions.</summary>
    public required IReadOnlyList<StoreStep> Then { get; init; }

    /// <summary>What runs when a condition does not hold.</summary>
    public IReadOnlyList<StoreStep> Else { get; init; } = [];

    /// <summary>Whether the call is written as a transaction, even if it has no conditions.</summary>
    public bool IsTransaction { get; init; }

    /// <summary>Whether the read is serializable, and so may be stale.</summary>
    public bool IsStale { get; init; }

    /// <summary>The revision that is read; 0 for the newest.</summary>
    public long AtRevision { get; init; }

    /// <summary>Whether neither branch changes anything.</summary>
    public bool IsReadOnly => Then.All(step => step.IsRead) && Else.All(step => step.IsRead);

    /// <summary>Whether the call must be linearizable. Serializable and historical reads need not be.</summary>
    public bool IsLinearizable => !IsStale && AtRevision == 0;

    /// <summary>Every step of both branches.</summary>
    public IEnumerable<StoreStep> Steps => Then.Concat(Else);

    /// <summary>A call of one step.</summary>
    public static StoreCall Of(StoreStep step) => new() { Then = [step] };

    /// <inheritdoc/>
    public override string ToString()
    {
        string prefix = IsStale ? "stale " : AtRevision > 0 ? $"@{AtRevision} " : "";
        if (!IsTransaction)
            return prefix + Then[0];
        string guardsText = string.Concat(Guards.Select(guard => $"{guard} "));
        return $"{prefix}txn {guardsText}? {string.Join(" ; ", Then)} : {string.Join(" ; ", Else)}".TrimEnd();
    }

    /// <summary>Reads what <see cref="ToString"/> wrote.</summary>
    /// <exception cref="FormatException">The text is not a valid call. The message gives the reason.</exception>
    public static StoreCall Parse(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        ReadOnlySpan<string> words = text.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        bool isStale = words is ["stale", ..];
        long atRevision = words is [['@', .. var revision], ..] ? long.Parse(revision, CultureInfo.InvariantCulture) : 0;
        if (isStale || atRevision > 0)
            words = words[1..];
        if (words is not ["txn", ..])
            return new StoreCall { Then = [StoreStep.Parse(words)], IsStale = isStale, AtRevision = atRevision };
        int questionMarkIndex = words.IndexOf("?");
        int colonIndex = words.IndexOf(":");
        if (questionMarkIndex < 0 || colonIndex < questionMarkIndex)
            throw new FormatException($"'{text}' is not a valid transaction. Expected 'conditions ? then-steps : else-steps'.");
        return new StoreCall
        {
            IsTransaction = true,
            IsStale = isStale,
            AtRevision = atRevision,
            Guards = [.. words[1..questionMarkIndex].ToArray().Select(StoreGuard.Parse)],
            Then = ParseBranch(words[(questionMarkIndex + 1)..colonIndex]),
            Else = ParseBranch(words[(colonIndex + 1)..]),
        };
    }

    private static List<StoreStep> ParseBranch(ReadOnlySpan<string> words)
    {
        List<StoreStep> steps = [];
        while (!words.IsEmpty)
        {
            int end = words.IndexOf(";");
            steps.Add(StoreStep.Parse(end < 0 ? words : words[..end]));
            words = end < 0 ? [] : words[(end + 1)..];
        }
        return steps;
    }
}
