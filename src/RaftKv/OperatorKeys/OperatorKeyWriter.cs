using RaftKv.Transactions;

namespace RaftKv.Operations;

/// <summary>
/// Runs an operator's puts and imports, which remove no key's expiry unless they are told to. An application's member runs them on its store, and
/// for servers the tool runs them on a client.
/// </summary>
internal sealed class OperatorKeyWriter(IKeyValueStore store)
{
    // A comparison takes two operations for each key and one for nesting, and the default limit of a transaction is 128.
    private const int KeysPerTransaction = 60;

    private const int KeyLengthInMessageMax = 200;

    private static readonly RangeOptions KeysOnlyOptions = new() { KeysOnly = true };
    private static readonly PutOptions KeepingLeaseOptions = new() { KeepsLease = true };

    private delegate Task<ImportedKeyState[]> ImportStep(KeyValueDto[] pairs);

    /// <summary>Runs a put, or a step of an import.</summary>
    public async Task<OperatorResponse> RunAsync(OperatorRequest request, CancellationToken cancellationToken)
    {
        if (request.Operation is OperatorRequest.Put or OperatorRequest.PutWithOptions)
            return new OperatorResponse { Revision = await PutAsync(request, cancellationToken).InPlace() };
        ImportStep step = request.Operation switch
        {
            OperatorRequest.ImportCompare => pairs => CompareAsync(pairs, cancellationToken),
            OperatorRequest.ImportProbe => pairs => ProbeAsync(pairs, cancellationToken),
            _ => pairs => ImportAsync(pairs, overwrites: request.Force, cancellationToken),
        };
        ImportedKeyState[][] states =
            await Task.WhenAll((request.Pairs ?? []).Chunk(KeysPerTransaction).Select(pairs => RunWithinLimitsAsync(step, pairs))).InPlace();
        return new OperatorResponse { KeyStates = [.. states.SelectMany(static chunk => chunk)] };
    }

    // A client cannot ask for the limits of a cluster, so a transaction that exceeds them is halved.
    private static async Task<ImportedKeyState[]> RunWithinLimitsAsync(ImportStep step, KeyValueDto[] pairs)
    {
        try
        {
            return await step(pairs).InPlace();
        }
        catch (InvalidRequestException refusal) when (pairs is [var pair])
        {
            string key = KeyTextDecoder.Decode(pair.Key.Span[..Math.Min(pair.Key.Length, KeyLengthInMessageMax)]);
            throw new InvalidRequestException(refusal.Error, $"The cluster does not accept the entry with the key '{key}': {refusal.Message}");
        }
        catch (InvalidRequestException)
        {
            ImportedKeyState[] firstHalf = await RunWithinLimitsAsync(step, pairs[..(pairs.Length / 2)]).InPlace();
            return [.. firstHalf, .. await RunWithinLimitsAsync(step, pairs[(pairs.Length / 2)..]).InPlace()];
        }
    }

    private static Compare LeaseCondition(KeyRange key, bool hasLease) => hasLease ? Compare.Lease(key).NotEqual(0) : Compare.Lease(key).Equal(0);

    // KeepsLease needs an existing key. The choice is not left to the two branches of one transaction, which would halve the largest value.
    private async Task<long> PutAsync(OperatorRequest request, CancellationToken cancellationToken)
    {
        PutOptions? newExpiry = request.TimeToLiveMillis is { } millis ? new PutOptions { TimeToLive = TimeSpan.FromMilliseconds(millis) }
            : request.Permanent ? PutOptions.Default
            : null;
        if (newExpiry is not null && request.IfRevision is null)
            return (await store.PutAsync(request.Key, request.Value, newExpiry, cancellationToken).InPlace()).Revision;
        KeyRange key = KeyRange.Single(request.Key);
        for (bool hasLease = false; ; hasLease = !hasLease)
        {
            List<Compare> conditions = newExpiry is null ? [LeaseCondition(key, hasLease)] : [];
            if (request.IfRevision is { } requiredRevision)
                conditions.Add(Compare.ModRevision(key).Equal(requiredRevision));
            Operation put = Operation.Put(request.Key, request.Value, newExpiry ?? (hasLease ? KeepingLeaseOptions : null));
            TransactionResult result = await store.TransactAsync(
                Transaction.When(conditions).Then(put).Else(Operation.Range(key, KeysOnlyOptions)), cancellationToken).InPlace();
            if (result.Succeeded)
                return result.Revision;
            long modRevision = ((RangeResult)result.Results[0]).Items is [var pair] ? pair.ModRevision : 0;
            if (request.IfRevision is not null && request.IfRevision != modRevision)
            {
                throw new RaftKvException(
                    modRevision == 0
                        ? "Nothing was written, because the key does not exist."
                        : $"Nothing was written, because the key was last written at revision {modRevision}. Read it again.",
                    WriteOutcome.NotApplied);
            }
        }
    }

    // The store compares the values, because those that it has may be far larger than the imported ones.
    private async Task<ImportedKeyState[]> CompareAsync(KeyValueDto[] pairs, CancellationToken cancellationToken)
    {
        KeyRange[] keys = Array.ConvertAll(pairs, static pair => KeyRange.Single(pair.Key));
        TransactionResult found = await store.TransactAsync(
            Transaction.Always([.. keys.Select(static key => Operation.Range(key, KeysOnlyOptions))]), cancellationToken).InPlace();
        int[] existing = [.. Enumerable.Range(0, pairs.Length).Where(index => ((RangeResult)found.Results[index]).Items.Count > 0)];
        ImportedKeyState[] states = new ImportedKeyState[pairs.Length];
        if (existing.Length == 0)
            return states;
        IEnumerable<Compare> questions = existing.SelectMany(
            index => (Compare[])[Compare.Value(keys[index]).Equal(pairs[index].Value), LeaseCondition(keys[index], hasLease: true)]);
        TransactionResult answers = await store.TransactAsync(
            Transaction.Always([.. questions.Select(static question => Operation.Nested(Transaction.When(question)))]), cancellationToken).InPlace();
        bool IsTrue(int question) => ((TransactionResult)answers.Results[question]).Succeeded;
        for (int i = 0; i < existing.Length; i++)
        {
            states[existing[i]] = (IsTrue(2 * i) ? ImportedKeyState.Equal : ImportedKeyState.Different)
                | (IsTrue((2 * i) + 1) ? ImportedKeyState.Expiring : ImportedKeyState.None);
        }
        return states;
    }

    // The condition is never true. The request is at least as large as the real one, so the cluster refuses it if it would refuse that.
    private async Task<ImportedKeyState[]> ProbeAsync(KeyValueDto[] pairs, CancellationToken cancellationToken)
    {
        Transaction probe = Transaction.When([.. pairs.Select(static pair => Compare.Version(KeyRange.Single(pair.Key)).Equal(long.MaxValue))])
            .Then([.. pairs.Select(static pair => Operation.Put(pair.Key, pair.Value))]);
        await store.TransactAsync(probe, cancellationToken).InPlace();
        return [];
    }

    // A condition fails only if another writer has created a key, or has added or removed its expiry, since the comparison.
    private async Task<ImportedKeyState[]> ImportAsync(KeyValueDto[] pairs, bool overwrites, CancellationToken cancellationToken)
    {
        while (true)
        {
            ImportedKeyState[] states = await CompareAsync(pairs, cancellationToken).InPlace();
            (List<Compare> conditions, List<Operation> puts) = ([], []);
            foreach ((KeyValueDto pair, ImportedKeyState state) in pairs.Zip(states))
            {
                if (state.HasFlag(ImportedKeyState.Equal) || (state.HasFlag(ImportedKeyState.Different) && !overwrites))
                    continue;
                (KeyRange key, bool hasLease) = (KeyRange.Single(pair.Key), state.HasFlag(ImportedKeyState.Expiring));
                conditions.Add(state == ImportedKeyState.None ? Compare.Version(key).Equal(0) : LeaseCondition(key, hasLease));
                puts.Add(Operation.Put(pair.Key, pair.Value, hasLease ? KeepingLeaseOptions : null));
            }
            if (puts.Count == 0 || (await store.TransactAsync(Transaction.When(conditions).Then(puts), cancellationToken).InPlace()).Succeeded)
                return states;
        }
    }
}
