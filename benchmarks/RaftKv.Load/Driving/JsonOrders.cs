using System.Globalization;
using System.Text;

namespace RaftKv.Load.Driving;

/// <summary>Generates values that compress like an application's documents: JSON orders with IDs, times, names and order lines.</summary>
internal static class JsonOrders
{
    private const int CustomerFromBytes = 400;

    private static readonly string[] Vocabulary = MakeVocabulary();
    private static readonly string[] States = ["Placed", "Paid", "Shipped"];
    private static readonly string[] Countries = ["DE", "US", "FR"];
    private static readonly CultureInfo Invariant = CultureInfo.InvariantCulture;

    /// <summary>Returns an order that is cut at an exact size, and therefore not valid JSON.</summary>
    public static byte[] Next(Random random, int bytes)
    {
        Span<byte> id = stackalloc byte[16];
        random.NextBytes(id);
        StringBuilder json = new(bytes + 512);
        json.Append(Invariant, $"{{\"id\":\"{new Guid(id)}\",\"status\":\"{States[random.Next(3)]}\",\"createdAt\":\"{Time(random)}\",");
        if (bytes >= CustomerFromBytes)
            AppendCustomer(json, random);
        json.Append("\"lines\":[");
        while (json.Length < bytes)
            AppendLine(json, random);
        return Encoding.ASCII.GetBytes(json.ToString(0, bytes));
    }

    private static void AppendCustomer(StringBuilder json, Random random) => json
        .Append(Invariant, $"\"customer\":{{\"id\":{random.Next(1, 10_000_000)},\"name\":\"{Name(random)} {Name(random)}\",")
        .Append(Invariant, $"\"email\":\"{Word(random)}.{Word(random)}@example.com\",")
        .Append(Invariant, $"\"address\":{{\"street\":\"{random.Next(1, 201)} {Name(random)} Street\",\"city\":\"{Name(random)}\",")
        .Append(Invariant, $"\"postalCode\":\"{random.Next(10_000, 100_000)}\",\"country\":\"{Countries[random.Next(3)]}\"}}}},");

    private static void AppendLine(StringBuilder json, Random random) => json
        .Append(Invariant, $"{{\"sku\":\"SKU-{random.Next(100_000):D5}\",\"title\":\"{Word(random)} {Word(random)} {Word(random)}\",")
        .Append(Invariant, $"\"quantity\":{random.Next(1, 6)},\"unitPrice\":{{\"amount\":{random.Next(1, 301)}.99,\"currency\":\"EUR\"}},")
        .Append(Invariant, $"\"taxRate\":0.19,\"warehouse\":\"eu-west-{random.Next(1, 4)}\",\"reservedAt\":\"{Time(random)}\",\"gift\":false}},");

    private static string Time(Random random) =>
        new DateTime(2026, 1, 1).AddDays(365 * random.NextDouble()).ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", Invariant);

    // The first words of the vocabulary are much more frequent than the last, as in natural text.
    private static string Word(Random random) => Vocabulary[(int)(Math.Pow(random.NextDouble(), 3) * Vocabulary.Length)];

    private static string Name(Random random) => Invariant.TextInfo.ToTitleCase(Word(random));

    private static string[] MakeVocabulary()
    {
        Random random = new(1);
        string Syllable(int _) => $"{"bcdfghklmnprstvw"[random.Next(16)]}{"aeiou"[random.Next(5)]}";
        return [.. Enumerable.Range(0, 2000).Select(_ => string.Concat(Enumerable.Range(0, random.Next(2, 5)).Select(Syllable)))];
    }
}
