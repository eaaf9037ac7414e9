using RaftKv.Raft;

namespace RaftKv.Testing.Stores;

/// <summary>Generates the actions of a store's simulated clients, as text. <see cref="KeyValueWorkload"/> runs them.</summary>
internal static class StoreActionGenerator
{
    public const int ClientCount = 6;
    public const int WatchCount = 3;
    public const int AccountCount = 3;
    public const long OpeningBalance = 100;

    private const int KeyCount = 5;

    // Some gets are replaced, by action number: with a lease holder, a lock built on a lease, or a lock from the library.
    private const int LeaseEveryNthAction = 2;
    private const int LeaseLockEveryNthAction = 4;
    private const int LockHandleEveryNthAction = 8;

    // Some values are long, so that a watch needs several batches to catch up.
    private const double LongValueChance = 0.3;
    private const int LongValueBytes = 300;

    // Each action, with its frequency in percent.
    private static readonly (string Word, int Share)[] ActionWeights =
    [
        ("put", 22), ("get", 14), ("swap", 10), ("transfer", 9), ("del", 6), ("both", 6), ("count", 6), ("audit", 6), ("lock", 6), ("look", 4),
        ("past", 4), ("stale", 3), ("compact", 3), ("hold", 1),
    ];

    // Long values get each form that the store has: compressed or not, within one page of fragments or across several.
    private const int PaddingKindCount = 4;

    /// <summary>The initial actions: create the accounts, and start the watches, one of which is slow.</summary>
    public static IEnumerable<string> InitialActions(int memberCount)
    {
        yield return "c0 1 open";
        for (int i = 1; i <= WatchCount; i++)
            yield return FormattableString.Invariant($"w{i} {1 + ((i - 1) % memberCount)} watch {(i == WatchCount ? 400_000 : 0)}");
    }

    public static string GenerateAction(SplittableRandom random, int memberCount, long actionNumber)
    {
        int remainingWeight = random.Next(100);
        string verb = ActionWeights[^1].Word;
        foreach ((string candidateVerb, int weight) in ActionWeights)
        {
            if ((remainingWeight -= weight) >= 0)
                continue;
            verb = candidateVerb;
            break;
        }
        int clientNumber = 1 + random.Next(ClientCount);
        if (verb == "get" && actionNumber % LeaseEveryNthAction == 0)
            verb = actionNumber % LockHandleEveryNthAction == 0 ? "handle" : actionNumber % LeaseLockEveryNthAction == 0 ? "mutex" : "lease";
        string action = verb switch
        {
            "put" or "both" when random.Chance(LongValueChance) =>
                FormattableString.Invariant($"{verb} k{random.Next(KeyCount)} v{actionNumber}.{LongValuePadding(actionNumber)}"),
            "put" or "swap" or "both" => FormattableString.Invariant($"{verb} k{random.Next(KeyCount)} v{actionNumber}"),
            "get" or "del" or "stale" or "look" => FormattableString.Invariant($"{verb} k{random.Next(KeyCount)}"),
            "lease" => FormattableString.Invariant($"lease {actionNumber} {500 + random.Next(4000)}"),
            "mutex" => FormattableString.Invariant($"mutex {random.Next(2)} {actionNumber} {500 + random.Next(3000)}"),
            "handle" => FormattableString.Invariant($"handle {random.Next(2)} {300 + random.Next(1500)}"),
            "transfer" =>
                FormattableString.Invariant($"transfer bank/{random.Next(AccountCount)} bank/{random.Next(AccountCount)} {random.Next(30)}"),
            "count" => FormattableString.Invariant($"count count/{random.Next(2)}"),
            "lock" => FormattableString.Invariant($"lock {random.Next(2)} c{clientNumber}.{actionNumber}"),
            "hold" => FormattableString.Invariant($"hold {100 + random.Next(3000)}"),
            "past" or "compact" => FormattableString.Invariant($"{verb} {random.Next(40)}"),
            _ => verb,
        };
        return FormattableString.Invariant($"c{clientNumber} {1 + random.Next(memberCount)} {action}");
    }

    private static string LongValuePadding(long actionNumber)
    {
        SplittableRandom random = new((ulong)actionNumber);
        string RandomLetters(int length) => string.Concat(Enumerable.Range(0, length).Select(_ => (char)('a' + random.Next(26))));
        return (actionNumber % PaddingKindCount) switch
        {
            0 => new string('x', LongValueBytes),
            1 => RandomLetters(LongValueBytes),
            2 => RandomLetters(LongValueBytes) + new string('x', LongValueBytes),
            _ => RandomLetters(LongValueBytes + random.Next(3 * LongValueBytes)),
        };
    }
}
