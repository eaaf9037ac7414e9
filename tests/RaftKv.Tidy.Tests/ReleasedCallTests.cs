using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace RaftKv.Tidy;

/// <summary>A new overload must not capture a call that compiled before, or make it ambiguous.</summary>
[Long]
public sealed class ReleasedCallTests
{
    // The extension methods for reads and writes as they were released. Never update them.
    private const string ReleasedExtensions = """
        namespace Released
        {
            using RaftKv;
            using Priority = System.Runtime.CompilerServices.OverloadResolutionPriorityAttribute;

            static class KeyValueStoreExtensions
            {
                public static void PutAsync(this IKeyValueStore store, string key, string value, PutOptions options = null, TOKEN) { }
                public static void GetAsync(this IKeyValueStore store, string key, ReadOptions options = null, TOKEN) { }
                public static void DeleteAsync(this IKeyValueStore store, string key, DeleteOptions options = null, TOKEN) { }
            }

            static class ByteKeyExtensions
            {
                public static void PutAsync(this IKeyValueStore store, string key, MEMORY value, PutOptions options = null, TOKEN) { }
                public static void PutAsync(this IKeyValueStore store, SPAN key, SPAN value, PutOptions options = null, TOKEN) { }
                public static void GetAsync(this IKeyValueStore store, SPAN key, ReadOptions options = null, TOKEN) { }
                [Priority(1)] public static void DeleteAsync(this IKeyValueStore store, MEMORY key, DeleteOptions options = null, TOKEN) { }
                public static void DeleteAsync(this IKeyValueStore store, SPAN key, DeleteOptions options = null, TOKEN) { }
            }

            static class JsonExtensions
            {
                public static void PutAsync<T>(
                    this IKeyValueStore store, string key, T value, JsonTypeInfo<T> type, PutOptions options = null, TOKEN) { }
                [Priority(1)] public static void PutAsync<TStore>(this TStore store, string key, string value, PutOptions options, TOKEN)
                    where TStore : IKeyValueStore { }
                [Priority(1)] public static void PutAsync<TStore>(this TStore store, string key, MEMORY value, PutOptions options, TOKEN)
                    where TStore : IKeyValueStore { }
            }
        }
        """;

    private static readonly string[] Bytes = ["\"a\"", "bytes", "memory", "\"a\"u8", "default", "null"];

    private static readonly string[] Endings =
    [
        "", ", default", ", null", ", new()", ", new() { OPTION }", ", default, default", ", null, token", ", new() { OPTION }, token",
        ", options: default", ", cancellationToken: token", ", cancellationToken: default",
    ];

    [Fact]
    public void Every_released_read_and_write_binds_to_the_same_method()
    {
        string[] keys = [.. Bytes, "range"];
        (string Call, string Option)[] beginnings =
        [
            .. keys.Select(key => ($"GetAsync({key}", "Revision = 1")),
            .. keys.Select(key => ($"DeleteAsync({key}", "ReturnPrevious = true")),
            .. Bytes.SelectMany(key => Bytes.Select(value => ($"PutAsync({key}, {value}", "Lease = 1"))),
            ("PutAsync(\"a\", \"b\", type", "Lease = 1"), ("PutAsync(\"a\", null, type", "Lease = 1"), ("PutAsync(\"a\", 1, null", "Lease = 1"),
            ("RangeAsync(range", "Limit = 1"), ("EnumerateAsync(range", "Limit = 1"), ("CountAsync(range", "Revision = 1"),
            ("WatchAsync(range", "FromRevision = 1"),
        ];
        string[] calls =
        [
            .. from receiver in (string[])["store", "member"]
               from beginning in beginnings
               from ending in Endings
               select $"{receiver}.{beginning.Call}{ending.Replace("OPTION", beginning.Option, StringComparison.Ordinal)})",
        ];

        (string Call, string? Method)[] released = [.. calls.Zip(Bind(calls, "Released")).Where(call => call.Second is not null)];
        string?[] current = Bind([.. released.Select(call => call.Call)], "RaftKv");

        Assert.True(released.Length > 500, $"Only {released.Length} calls compile with the released methods.");
        Offenders.None(released.Zip(current).Where(pair => pair.First.Method != pair.Second)
            .Select(pair => $"{pair.First.Call} called {pair.First.Method}, but now calls {pair.Second ?? "nothing"}"));
    }

    // Returns the method of each call, or null for a call that does not compile.
    private static string?[] Bind(string[] calls, string extensionNamespace)
    {
        string extensions = ReleasedExtensions.Replace("TOKEN", "CancellationToken cancellationToken = default", StringComparison.Ordinal)
            .Replace("MEMORY", "ReadOnlyMemory<byte>", StringComparison.Ordinal).Replace("SPAN", "ReadOnlySpan<byte>", StringComparison.Ordinal);
        SyntaxTree program = CSharpSyntaxTree.ParseText($$"""
            using System; using System.Threading; using System.Text.Json.Serialization.Metadata; using {{extensionNamespace}};
            class Caller(RaftKv.IKeyValueStore store, RaftKv.KeyValueStore member, RaftKv.KeyRange range, JsonTypeInfo<string> type,
                byte[] bytes, ReadOnlyMemory<byte> memory, CancellationToken token)
            {
            {{string.Concat(calls.Select((call, number) => $"void Call{number}() => {call};\n"))}}
            }
            {{extensions}}
            """);
        CSharpCompilation compilation =
            CSharpCompilation.Create("Calls", [program], DocumentedProgram.Platform, new(OutputKind.DynamicallyLinkedLibrary));
        SemanticModel model = compilation.GetSemanticModel(program);
        return [.. program.GetRoot().DescendantNodes().OfType<InvocationExpressionSyntax>().Select(call =>
            model.GetSymbolInfo(call).Symbol is IMethodSymbol method && call.ArgumentList.Arguments.All(argument => Converts(model, argument))
                ? $"{(method.ContainingType.ContainingType ?? method.ContainingType).Name}({string.Join(", ", method.Parameters.Select(Describe))})"
                : null)];
    }

    // An object initializer is checked only after the overload has been chosen.
    private static bool Converts(SemanticModel model, ArgumentSyntax argument) => argument.DescendantNodes().OfType<AssignmentExpressionSyntax>()
        .All(assignment => model.GetSymbolInfo(assignment.Left).Symbol is not null);

    private static string Describe(IParameterSymbol parameter) => parameter.Type.Name;
}
