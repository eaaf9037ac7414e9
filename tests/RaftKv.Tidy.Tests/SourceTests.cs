using System.Text.RegularExpressions;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace RaftKv.Tidy;

/// <summary>The manner of the source text, checked where a machine can check it.</summary>
public sealed partial class SourceTests
{
    private const int FunctionLinesMax = 70;
    private const int LineLengthMax = 150;

    private static readonly string[] Generated = ["[LoggerMessage", "[LibraryImport", "[JsonSerializable", "[GeneratedRegex"];

    /// <summary>Functions that may be longer. The list only shrinks.</summary>
    private static readonly string[] LongFunctions = [];

    [Fact]
    public void No_function_is_longer_than_seventy_lines()
    {
        List<string> found = [];
        foreach (string file in Repository.Files("", ".cs"))
        {
            SyntaxTree tree = Repository.Parse(file);
            // Only a node that is too long itself can contain a function that is too long.
            foreach (SyntaxNode node in tree.GetRoot().DescendantNodes(outer => LineCount(outer) > FunctionLinesMax))
            {
                if (node is not (BaseMethodDeclarationSyntax or LocalFunctionStatementSyntax or AccessorDeclarationSyntax))
                    continue;
                int lines = LineCount(node);
                if (lines > FunctionLinesMax)
                    found.Add($"{file}:{NameOf(node)} ({lines} lines)");
            }
        }

        Offenders.None(found.Where(function => !LongFunctions.Contains(function[..function.LastIndexOf(" (", StringComparison.Ordinal)])));
        Offenders.None(LongFunctions.Where(exempt => !found.Any(function => function.StartsWith(exempt + " (", StringComparison.Ordinal))));
    }

    [Fact]
    public void No_line_exceeds_the_length_limit() =>
        Offenders.None(Lines(".cs").Where(line => line.Text.Length > LineLengthMax).Select(line => $"{line.File}:{line.Number}"));

    [Fact]
    public void No_file_contains_a_marker_of_unfinished_work() =>
        Offenders.None(Lines(".cs", ".md", ".props", ".csproj")
            .Where(line => line.File != "tests/RaftKv.Tidy.Tests/SourceTests.cs" && LeftBehind().IsMatch(line.Text))
            .Select(line => $"{line.File}:{line.Number}: {line.Text.Trim()}"));

    [Fact]
    public void Product_and_test_code_never_sleeps() =>
        Offenders.None(Lines(".cs")
            .Where(line => !line.File.StartsWith("benchmarks/", StringComparison.Ordinal)
                && line.File != "tests/RaftKv.Tidy.Tests/SourceTests.cs" && Sleeps().IsMatch(line.Text))
            .Select(line => $"{line.File}:{line.Number}: {line.Text.Trim()}"));

    [Fact]
    public void Storage_locks_and_joins_only_through_Uninterruptible() =>
        Offenders.None(Lines(".cs")
            .Where(line => line.File.StartsWith("src/RaftKv.Storage/", StringComparison.Ordinal)
                && line.File != "src/RaftKv.Storage/Uninterruptible.cs" && InterruptibleWait().IsMatch(line.Text))
            .Select(line => $"{line.File}:{line.Number}: {line.Text.Trim()}"));

    /// <summary>Callers' threads take these locks, and a member depends on what they protect.</summary>
    [Theory]
    [InlineData("src/RaftKv.Node/Driver/Inputs/")]
    [InlineData("src/RaftKv.Node/Threads/")]
    [InlineData("src/RaftKv.Node/Workers/Loop/")]
    [InlineData("src/RaftKv/Calls/")]
    [InlineData("src/RaftKv/Commands/")]
    [InlineData("src/RaftKv/InMemory/")]
    [InlineData("src/RaftKv/Machine/ReaderGate.cs")]
    public void The_path_of_a_request_locks_only_through_Uninterruptible(string path) =>
        Offenders.None(Lines(".cs")
            .Where(line => line.File.StartsWith(path, StringComparison.Ordinal)
                && line.Text.TrimStart().StartsWith("lock (", StringComparison.Ordinal))
            .Select(line => $"{line.File}:{line.Number}: {line.Text.Trim()}"));

    /// <summary>In src the analyzer bans them (eng/BannedSymbols.Common.txt); samples are built without it, and people copy from them.</summary>
    [Fact]
    public void Samples_use_no_flush_that_hides_its_failure() =>
        Offenders.None(Lines(".cs")
            .Where(line => line.File.StartsWith("samples/", StringComparison.Ordinal) && UncheckedFlush().IsMatch(line.Text))
            .Select(line => $"{line.File}:{line.Number}: {line.Text.Trim()}"));

    [Fact]
    public void No_class_is_split_over_files_or_folded_into_regions()
    {
        List<string> wrong = [];
        foreach (string file in Repository.LibraryFiles(".cs"))
        {
            string text = Repository.Read(file);
            if (text.Contains("#region", StringComparison.Ordinal))
                wrong.Add($"{file}: #region");
            // Source generators (logging, interop) need the keyword; a second part in another file does not.
            if (PartialType().IsMatch(text) && !Generated.Any(attribute => text.Contains(attribute, StringComparison.Ordinal)))
                wrong.Add($"{file}: partial");
        }

        Offenders.None(wrong);
    }

    [Fact]
    public void Folders_are_at_most_two_levels_deep_and_files_are_named_after_their_main_type()
    {
        List<string> wrong = [];
        foreach (string file in Repository.LibraryFiles(".cs"))
        {
            if (file.Split('/').Length > 5)
                wrong.Add($"{file}: too deep");
            CompilationUnitSyntax root = Repository.Parse(file).GetCompilationUnitRoot();
            string stem = Path.GetFileNameWithoutExtension(file);
            if (!root.DescendantNodes().Any(node => node is BaseTypeDeclarationSyntax type && type.Identifier.Text == stem
                || node is DelegateDeclarationSyntax function && function.Identifier.Text == stem))
                wrong.Add($"{file}: declares no type {stem}");
        }

        Offenders.None(wrong);
    }

    private static int LineCount(SyntaxNode node)
    {
        FileLinePositionSpan span = node.SyntaxTree.GetLineSpan(node.Span);
        return span.EndLinePosition.Line - span.StartLinePosition.Line + 1;
    }

    private static string NameOf(SyntaxNode node) => node switch
    {
        MethodDeclarationSyntax method => method.Identifier.Text,
        ConstructorDeclarationSyntax constructor => constructor.Identifier.Text,
        LocalFunctionStatementSyntax function => function.Identifier.Text,
        AccessorDeclarationSyntax accessor => $"{(accessor.Parent?.Parent as PropertyDeclarationSyntax)?.Identifier}.{accessor.Keyword}",
        _ => node.Kind().ToString(),
    };

    private static IEnumerable<(string File, int Number, string Text)> Lines(params string[] endings) =>
        Repository.Files("", endings).SelectMany(file => Repository.Read(file).Split('\n').Select((text, at) => (file, at + 1, text)));

    [GeneratedRegex(@"\b(TODO|FIXME|HACK|XXX)\b|NotImplementedException|\bSkip\s*=\s*""")]
    private static partial Regex LeftBehind();

    [GeneratedRegex(@"Thread\.Sleep\(|Task\.Delay\(\s*\d")]
    private static partial Regex Sleeps();

    [GeneratedRegex(@"^ *lock \(|\.EnterScope\(|\.Join\(\)|(Semaphore|ResetEvent|Lock)Slim ")]
    private static partial Regex InterruptibleWait();

    [GeneratedRegex(@"[fF]lushToDisk|Flush\(true")]
    private static partial Regex UncheckedFlush();

    [GeneratedRegex(@"\bpartial\s+(class|struct|record|interface)\b")]
    private static partial Regex PartialType();
}
